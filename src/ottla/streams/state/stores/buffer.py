"""Buffers stream records while they wait for late table updates."""

from collections.abc import Iterator, Sequence
from struct import Struct
from typing import Any, Final, Generic, NamedTuple, TypeVar

from msgspec import msgpack

from ottla.client.serdes.serde import Serde
from ottla.protocol.records.records import Header
from ottla.streams.state.backends.storage import Storage
from ottla.streams.state.stores.key_value import TIMESTAMP, ChangelogWriter
from ottla.streams.state.stores.logged import LoggedStore

K = TypeVar("K")
V = TypeVar("V")
_NUMBER: Final = Struct(">i")
"""A sequence number that distinguishes records with the same timestamp and key."""
_CONTENT: Final = msgpack.Decoder(tuple[bytes, tuple[Header, ...]])


class BufferedRecord(NamedTuple):
    """A buffered record."""

    id: bytes
    key: bytes
    value: bytes
    timestamp: int
    headers: Sequence[Header]


class RecordBuffer(LoggedStore, Generic[K, V]):
    """A buffer of stream records, ordered by timestamp.

    The format differs from that of Kafka Streams, so a Java application can't take over these records.
    """

    def __init__(self, key: Serde[Any], value: Serde[Any], storage: Storage, log: ChangelogWriter) -> None:
        super().__init__(storage, log)
        self._key = key
        self._value = value
        self.reload()

    def reload(self) -> None:
        """Read the latest timestamp from storage. Also called after changes are rolled back."""
        last = self._storage.last_key()
        self.latest_ms = -1 if last is None else TIMESTAMP.unpack_from(last)[0]
        """The latest timestamp of any record."""

    def add(self, key: K, value: V, timestamp: int, headers: Sequence[Header]) -> None:
        self.latest_ms = max(self.latest_ms, timestamp)

        number = 0
        prefix = TIMESTAMP.pack(timestamp) + (self._key.serialize(key) or b"")
        while self._storage.get(prefix + _NUMBER.pack(number)) is not None:
            number += 1

        content = msgpack.encode((self._value.serialize(value) or b"", headers))
        self._change(prefix + _NUMBER.pack(number), content, timestamp)

    def until(self, time_ms: int) -> Iterator[BufferedRecord]:
        """Iterate over the records up to `time_ms`, oldest first.

        The caller may remove records during the iteration.
        """
        for id_, content in self._storage.range(end=TIMESTAMP.pack(max(0, time_ms + 1))):
            key = id_[TIMESTAMP.size : -_NUMBER.size]
            (value, headers) = _CONTENT.decode(content)
            timestamp = TIMESTAMP.unpack_from(id_)[0]
            yield BufferedRecord(id_, key, value, timestamp, headers)

    def decode(self, key: bytes, value: bytes) -> tuple[K, V]:
        return self._key.deserialize(key), self._value.deserialize(value)

    def remove(self, record: BufferedRecord) -> None:
        self._change(record.id, None, record.timestamp)
