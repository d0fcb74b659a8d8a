"""The store for stream-join records that haven't found a match yet."""

from collections.abc import Iterator
from struct import Struct
from typing import Any, Final, Generic, NamedTuple, TypeVar

from ottla.client.serdes.serde import Serde
from ottla.streams.state.backends.storage import Storage
from ottla.streams.state.stores.key_value import ChangelogWriter
from ottla.streams.state.stores.logged import LoggedStore

K = TypeVar("K")
_PREFIX: Final = Struct(">q?")
"""The prefix of a stored key: the record's timestamp and join side. The record key follows it."""
_LENGTH: Final = Struct(">i")
_LIST: Final = Struct(">bi")
"""The header of an encoded list, holding its kind and size. The length-prefixed elements follow it."""


class TimestampedKey(NamedTuple, Generic[K]):
    """A record's key and timestamp, along with the side of the join that it came from."""

    timestamp: int
    is_left: bool
    key: K


class UnmatchedStore(LoggedStore, Generic[K]):
    """Holds unmatched records, oldest first, in the same format as Kafka Streams."""

    def __init__(
        self, key: Serde[Any], left: Serde[Any], right: Serde[Any], storage: Storage, log: ChangelogWriter
    ) -> None:
        super().__init__(storage, log)
        self._key = key
        self._values = (right, left)

    def add(self, key: TimestampedKey[K], value: Any, timestamp: int) -> None:
        key_bytes = _bytes(self._encode(key))
        data = self._values[key.is_left].serialize(value) or b""
        before = self._storage.get(key_bytes) or _LIST.pack(1, 0)
        kind, count = _LIST.unpack_from(before)
        entry = _LENGTH.pack(len(data) + 1) + bytes([key.is_left]) + data
        self._change(key_bytes, _LIST.pack(kind, count + 1) + before[_LIST.size :] + entry, timestamp)

    def remove(self, key: TimestampedKey[K], timestamp: int) -> None:
        """Delete the records with this key and timestamp, if there are any."""
        self.remove_encoded(self._encode(key), timestamp)

    def remove_encoded(self, key: TimestampedKey[bytes], timestamp: int) -> None:
        """Like `remove`, but takes an encoded key as yielded by `items`."""
        if self._storage.get(_bytes(key)) is not None:
            self._change(_bytes(key), None, timestamp)

    def items(self) -> Iterator[tuple[TimestampedKey[bytes], list[bytes]]]:
        """Iterate over the encoded keys and their values, which can be passed to `decode`."""
        for key, values in self._storage.range():
            timestamp, is_left = _PREFIX.unpack_from(key)
            yield TimestampedKey(timestamp, is_left, key[_PREFIX.size :]), list(_split(values))

    def decode(self, key: bytes, value: bytes, *, is_left: bool) -> tuple[K, Any]:
        return self._key.deserialize(key), self._values[is_left].deserialize(value)

    def _encode(self, key: TimestampedKey[K]) -> TimestampedKey[bytes]:
        return TimestampedKey(key.timestamp, key.is_left, self._key.serialize(key.key) or b"")


def _bytes(key: TimestampedKey[bytes]) -> bytes:
    return _PREFIX.pack(key.timestamp, key.is_left) + key.key


def _split(data: bytes) -> Iterator[bytes]:
    position = _LIST.size
    while position < len(data):
        (length,) = _LENGTH.unpack_from(data, position)
        position += _LENGTH.size + length
        yield data[position - length + 1 : position]
