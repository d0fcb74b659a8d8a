"""Saves a processor's in-place changes to stored objects, such as `store[key].append(x)`.

A store holds bytes and decodes a new object on every read, so such changes would normally be lost. To prevent
that, every object that a processor reads or sets is cached until the call returns, and is written back if it
has changed.
"""

from collections.abc import Callable, Hashable
from contextlib import suppress
from typing import Any, Final, Protocol

from ottla.client.serdes.serde import Serde
from ottla.streams.topology.stored_types import stored_format_name

_REPEATABLE_FORMATS: Final = ("JSON", "JsonSchema", "Avro")
"""Deterministic formats: two objects decoded from the same bytes are encoded to identical bytes."""


CacheEntry = tuple[Any, bytes | None, Callable[[Any], bytes | None], "BackingStore", Any]
"""A tuple of (object, last stored bytes, serializer, store, key).

This is a plain tuple for speed, because every read and write creates an entry.
"""


class BackingStore(Protocol):
    """The store to which changed objects are written back."""

    value_format: Serde[Any]

    def write(self, key: Any, value: Any) -> None: ...


class WriteBackCache(dict[Hashable, CacheEntry]):
    """The objects that the current processor call has read from or set in a store, by encoded key."""

    def find(self, cache_key: Hashable, stored: Any) -> Any:
        """Return the cached object for a key, or None if it is missing or stale.

        `stored` is the key's current value in the store.
        """
        value, data, _, store, _ = self[cache_key]
        return value if _is_equal(store.value_format.deserialize(data), stored, store.value_format) else None

    def save(self, only: Hashable = None) -> None:
        """Write the changed objects back to the store.

        If `only` is given, write just that key. Serde errors propagate to the caller.
        """
        for cache_key in self if only is None else self.keys() & {only}:
            value, data, encode, store, key = self[cache_key]
            try:
                has_same_bytes = encode(value) == data
            except (TypeError, ValueError):  # `write` raises a better error
                has_same_bytes = False
            if has_same_bytes and (data or b"").find(b"null") < 0:  # JSON also encodes NaN as null
                continue
            if _has_changed(value, data, store.value_format, has_same_bytes=has_same_bytes):
                store.write(key, value)
                self[cache_key] = value, encode(value), encode, store, key


def _has_changed(value: Any, data: bytes | None, format_: Serde[Any], *, has_same_bytes: bool) -> bool:
    """Return whether a cached object has changed and must be written back.

    `==` alone isn't enough, because it ignores dictionary order and may ignore some fields.
    """
    stored = format_.deserialize(data)
    if not _is_equal(value, stored, format_):
        return True
    can_compare = not has_same_bytes and stored_format_name(format_) in _REPEATABLE_FORMATS
    return can_compare and format_.serialize(value) != format_.serialize(stored)


def _is_equal(first: Any, second: Any, format_: Serde[Any]) -> bool:
    with suppress(ValueError):  # NumPy arrays have no truth value
        if first == second:
            return True
    # Fall back to comparing the bytes, for classes without a usable `__eq__`.
    return second is not None and format_.serialize(first) == format_.serialize(second)
