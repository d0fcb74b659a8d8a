"""The key-value store, which holds the latest value for each key."""

from collections.abc import Callable, Iterator
from struct import Struct
from typing import Any, Final, Generic, NamedTuple, TypeVar

from ottla.client.serdes.serde import Serde
from ottla.streams.state.backends.storage import Storage

K = TypeVar("K")
V = TypeVar("V")
ChangelogWriter = Callable[[bytes, bytes | None, int], None]
"""Writes a record, given as key, value and timestamp, to a store's changelog."""
TIMESTAMP: Final = Struct(">q")


def log_nothing(key: bytes, value: bytes | None, timestamp: int) -> None:
    """Discard the record. This is the `ChangelogWriter` for stores without a changelog."""


class Timestamped(NamedTuple, Generic[V]):
    """A value paired with its record's timestamp."""

    value: V
    timestamp: int


class KeyValueStore(Generic[K, V]):
    """Stores the latest value for each key, along with its timestamp."""

    def __init__(self, key: Serde[Any], value: Serde[Any], storage: Storage, log: ChangelogWriter) -> None:
        self._key = key
        self._value = value
        self._storage = storage
        self._log = log
        self.formats = key, value

    def get(self, key: K) -> Timestamped[V] | None:
        key_bytes = self._key.serialize(key)
        assert key_bytes is not None, "steps with state skip records without a key"
        found = self._storage.get(key_bytes)
        if found is None:
            return None
        value = self._value.deserialize(found[8:]), TIMESTAMP.unpack_from(found)[0]
        return tuple.__new__(Timestamped, value)  # twice as fast as `Timestamped(…)`

    def put(self, key: K, value: V | None, timestamp: int) -> None:
        """Set the value of `key`, or delete it with None."""
        key_bytes = self._key.serialize(key)
        assert key_bytes is not None, "steps with state skip records without a key"
        self.put_bytes(key_bytes, None if value is None else self._value.serialize(value), timestamp)

    def update(
        self, key: K, add: Callable[[Any, Any, int], tuple[V | None, int]], value: Any, timestamp: int
    ) -> tuple[V | None, int]:
        """Read, modify and write a key's value in one step.

        `add(found, value, timestamp)` returns the new value and its timestamp.
        """
        key_bytes = self._key.serialize(key)
        assert key_bytes is not None, "steps with state skip records without a key"

        stored = self._storage.get(key_bytes)
        found = stored and (self._value.deserialize(stored[8:]), TIMESTAMP.unpack_from(stored)[0])
        new, latest = result = add(found, value, timestamp)

        if new is None:
            self.put_bytes(key_bytes, None, timestamp)
        else:
            self.put_bytes(key_bytes, self._value.serialize(new), latest)
        return result

    def get_bytes(self, key: bytes) -> bytes | None:
        """Like `get`, but takes an encoded key and returns the encoded value."""
        found = self._storage.get(key)
        return None if found is None else found[8:]

    def put_bytes(self, key: bytes, value: bytes | None, timestamp: int) -> None:
        """Like `put`, but takes an encoded key and value."""
        self.restore(key, value, timestamp)
        self._log(key, value, timestamp)

    def restore(self, key: bytes, value: bytes | None, timestamp: int) -> None:
        """Apply a changelog record."""
        if value is None:
            self._storage.delete(key)
        else:
            self._storage.put(key, TIMESTAMP.pack(timestamp) + value)

    def encoded_keys(self) -> Iterator[bytes]:
        """Iterate over the keys in byte order, without decoding anything."""
        return (key for key, _ in self._storage.range(b"", None))

    def items(
        self, start: bytes = b"", end: bytes | None = None, *, descending: bool = False
    ) -> Iterator[tuple[K, V]]:
        """Iterate in the keys' byte order, from `start` (inclusive) to `end` (exclusive)."""
        scan = self._storage.reverse_range if descending else self._storage.range
        for key, value in scan(start, end):
            yield self._key.deserialize(key), self._value.deserialize(value[8:])
