"""The suppression buffer: table changes that `suppress` has not forwarded yet."""

from collections.abc import Iterator, Sequence
from struct import Struct
from typing import Any, Final, Generic, NamedTuple, TypeVar

from msgspec import msgpack

from ottla.client.serdes.serde import Serde
from ottla.protocol.records.records import Header
from ottla.streams.state.backends.storage import Storage
from ottla.streams.state.stores.key_value import TIMESTAMP, ChangelogWriter
from ottla.streams.state.stores.logged import LoggedStore
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.state.stores.time_order import TimeOrderedStorage

K = TypeVar("K")
V = TypeVar("V")
_TIMES: Final = Struct(">qq")
"""The prefix of a stored change: `start_ms` and `timestamp`. The values and headers follow it."""
_CONTENT: Final = msgpack.Decoder(tuple[bytes | None, bytes | None, tuple[Header, ...]])
_CLOSED: Final = b""
"""The changelog key under which `closed_ms` is stored."""
_CHANGE: Final = b"\0"
"""The prefix of each changelog key that holds a pending change."""
_SIZE_KEY: Final = b"\2"
"""The storage key for `size`. The size is kept in storage so that `Journal` can roll it back."""
_SIZE: Final = Struct(">qq")


class PendingChange(NamedTuple):
    """A key's latest change, which is being held back."""

    start_ms: int
    """When the wait starts: at the key's first change, or at the end of the window."""
    timestamp: int
    new: bytes | None
    old: bytes | None
    """The value that was last forwarded."""
    headers: Sequence[Header]


class PendingStore(LoggedStore, Generic[K, V]):
    """Holds each key's latest change, in the order that the changes will be forwarded.

    The format differs from that of Kafka Streams, so a Java application can't take over these changes.
    """

    def __init__(self, key: Serde[Any], value: Serde[Any], storage: Storage, log: ChangelogWriter) -> None:
        super().__init__(storage, log)
        self._key = key
        self._value = value
        self._changes = TimeOrderedStorage(storage)
        self.serdes = (key, value)
        self._is_counting = False

    def get(self, key: K) -> PendingChange | None:
        data = self._changes.get(self._key.serialize(key) or b"")
        return None if data is None else _read(data)

    def put(
        self,
        key: K,
        change: tuple[V | None, V | None],
        start_ms: int,
        timestamp: int,
        headers: Sequence[Header],
    ) -> None:
        """Hold back a change.

        If the key already has a pending change, that change's old value and `start_ms` are kept.
        """
        key_bytes = self._key.serialize(key) or b""
        new, old = (None if value is None else self._value.serialize(value) for value in change)

        before = self._changes.get(key_bytes)
        if before is not None:
            start_ms = TIMESTAMP.unpack_from(before)[0]
            _, old, _ = _CONTENT.decode(before[_TIMES.size :])

        data = _TIMES.pack(start_ms, timestamp) + msgpack.encode((new, old, headers))
        self._replace(key_bytes, data, timestamp)

    def keys(self) -> Iterator[K]:
        return (self._key.deserialize(key) for key, _ in self._changes.range())

    def remove(self, key: bytes, timestamp: int) -> None:
        self._replace(key, None, timestamp)

    def start_counting(self) -> None:
        """Count the restored changes, and keep `size` up to date from now on."""
        records = size_bytes = 0
        for key, data in self._changes.range():
            records += 1
            size_bytes += len(key) + len(data)

        self._storage.put(_SIZE_KEY, _SIZE.pack(records, size_bytes))
        self._is_counting = True

    @property
    def size(self) -> tuple[int, int]:
        """The number of pending changes, and their total size in bytes.

        The size includes keys, old and new values, headers and timestamps.
        """
        assert self._is_counting, "start_counting is called first"
        return _SIZE.unpack(self._storage.get(_SIZE_KEY) or b"")

    def oldest(self) -> tuple[bytes, PendingChange]:
        """Return the change with the earliest `start_ms`. The store must not be empty."""
        return next(self.until(TIME_MAX - 1))

    def until(self, time_ms: int) -> Iterator[tuple[bytes, PendingChange]]:
        """Iterate over the changes whose `start_ms` is at most `time_ms`, earliest first."""
        for key, data in self._changes.until(time_ms):
            yield key, _read(data)

    @property
    def closed_ms(self) -> int:
        """The time up to which the idle timer has closed windows, or -1 if it hasn't closed any."""
        found = self._storage.get(_CLOSED)
        return -1 if found is None else int(TIMESTAMP.unpack_from(found)[0])

    def close_windows(self, until_ms: int) -> None:
        """Stop accepting changes to windows that end at or before `until_ms`."""
        self._change(_CLOSED, TIMESTAMP.pack(until_ms), until_ms)

    def restore(self, key: bytes, value: bytes | None, timestamp: int) -> None:
        """Apply a changelog record."""
        if key == _CLOSED:
            self._storage.put(_CLOSED, value or b"")
        elif value is None:
            self._changes.delete(key[1:])
        else:
            self._changes.put(key[1:], value)

    def _replace(self, key: bytes, data: bytes | None, timestamp: int) -> None:
        if self._is_counting:
            records, size_bytes = self.size
            for sign, entry in ((-1, self._changes.get(key)), (1, data)):
                if entry is not None:
                    records += sign
                    size_bytes += sign * (len(key) + len(entry))
            self._storage.put(_SIZE_KEY, _SIZE.pack(records, size_bytes))

        self._change(_CHANGE + key, data, timestamp)


def _read(data: bytes) -> PendingChange:
    start_ms, timestamp = _TIMES.unpack_from(data)
    return PendingChange(start_ms, timestamp, *_CONTENT.decode(data[_TIMES.size :]))
