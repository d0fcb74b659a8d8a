"""Saves the changes that a processor makes to the objects of its stores, as in `store[key].append(x)`.

A store holds bytes, and decodes a new object for each read. So each object that a processor gets or sets is
cached until the processor's call returns, and is written again if it has changed.
"""

from collections.abc import Callable, Hashable
from contextlib import suppress
from typing import Any, Final, Protocol

from ottla.client.serdes.serde import Serde
from ottla.streams.topology.stored_types import stored_format_name

_REPEATABLE_FORMATS: Final = ("JSON", "JsonSchema", "Avro")
"""Deterministic formats: two objects decoded from the same bytes are encoded to identical bytes."""


CacheEntry = tuple[Any, bytes | None, Callable[[Any], bytes | None], "BackingStore", Any]
"""The fields are: object, last stored bytes, serializer, store, key.

A plain tuple is used for speed, because each read and each write creates an entry.
"""


class BackingStore(Protocol):
    """The store to which changed objects are written back."""

    value_format: Serde[Any]

    def write(self, key: Any, value: Any) -> None: ...


class WriteBackCache(dict[Hashable, CacheEntry]):
    """The objects of one store that the current call of a processor has read or set, by encoded key."""

    def find(self, cache_key: Hashable, stored: Any) -> Any:
        """Return the cached object of a key, or None if it is missing or stale.

        `stored` is the key's current value in the store.
        """
        value, data, _, store, _ = self[cache_key]
        return value if _is_equal(store.value_format.deserialize(data), stored, store.value_format) else None

    def save(self, only: Hashable = None) -> None:
        """Write the changed objects back to the store.

        If `only` is given, write only that key. Errors of the serde are propagated.
        """
        for cache_key in self if only is None else self.keys() & {only}:
            value, data, encode, store, key = self[cache_key]
            try:
                has_same_bytes = encode(value) == data
            except (TypeError, ValueError):  # `write` raises a better error
                has_same_bytes = False
            if has_same_bytes and (data or b"").find(b"null") < 0:  # JSON also has null for NaN
                continue
            if _has_changed(value, data, store.value_format, has_same_bytes=has_same_bytes):
                store.write(key, value)
                self[cache_key] = value, encode(value), encode, store, key


def _has_changed(value: Any, data: bytes | None, format_: Serde[Any], *, has_same_bytes: bool) -> bool:
    """Return whether a cached object has changed and must be written back.

    `==` alone is not enough, because it ignores the order of a dictionary, and can ignore fields.
    """
    stored = format_.deserialize(data)
    if not _is_equal(value, stored, format_):
        return True
    can_compare = not has_same_bytes and stored_format_name(format_) in _REPEATABLE_FORMATS
    return can_compare and format_.serialize(value) != format_.serialize(stored)


def _is_equal(first: Any, second: Any, format_: Serde[Any]) -> bool:
    with suppress(ValueError):  # arrays of NumPy have no truth value
        if first == second:
            return True
    return second is not None and format_.serialize(first) == format_.serialize(second)  # without `__eq__`
