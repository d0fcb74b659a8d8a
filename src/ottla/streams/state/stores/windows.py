"""The window store, which holds windowed aggregates and the records for stream joins."""

from collections.abc import Callable, Iterator
from struct import Struct
from typing import Any, Final, Generic, TypeVar

from ottla.client.serdes.serde import Serde
from ottla.streams.state.backends.storage import Storage
from ottla.streams.state.stores.key_value import TIMESTAMP, ChangelogWriter, Timestamped
from ottla.streams.state.stores.segments import TIME_MAX, SegmentedStore
from ottla.streams.state.window_keys import Windowed

K = TypeVar("K")
V = TypeVar("V")
WindowAggregator = Callable[[Timestamped[V] | None, Any, int], tuple[V | None, int]]
"""Takes the stored value, followed by a record's value and timestamp. Returns the new value and timestamp."""
_SUFFIX: Final = Struct(">qi")
"""The window's start time, and a sequence number that distinguishes records with the same key and time."""


class WindowStore(SegmentedStore, Generic[K, V]):
    """Stores values by key and window. Each value expires `retention_ms` after its window starts.

    Changelog keys use the Kafka Streams format: key, start, sequence number.
    """

    def __init__(
        self,
        key: Serde[Any],
        value: Serde[Any],
        storage: Storage,
        log: ChangelogWriter,
        size_ms: int,
        retention_ms: int,
        *,
        keeps_duplicates: bool = False,
        extra_ms: int = 0,
        is_joined: bool = False,
    ) -> None:
        super().__init__(storage, log, retention_ms, extra_ms=extra_ms, is_joined=is_joined)
        self._key = key
        self._value = value
        self._size_ms = size_ms
        self.formats = key, value
        self.keeps_duplicates = keeps_duplicates

        self._number = 0
        if keeps_duplicates:
            keys = (key_bytes for key_bytes, _ in self.segments.range(0, TIME_MAX))
            self._number = max(
                (_SUFFIX.unpack_from(key_bytes, len(key_bytes) - 12)[1] for key_bytes in keys), default=0
            )

    def get(self, window: Windowed[K]) -> Timestamped[V] | None:
        """Return a window's value. The store must not keep duplicates."""
        key, start_ms, _ = window
        found = self.segments.get(start_ms, window_key(self._key.serialize(key) or b"", start_ms))
        return None if found is None else self._read(found)

    def get_active(self, window: Windowed[K]) -> Timestamped[V] | None:
        """Like `get`, but ignore a window that is only kept for queries."""
        return self.get(window) if window.start_ms >= self.segments.first_active_ms else None

    def put(self, key: K, value: V | None, start_ms: int, timestamp: int) -> None:
        """Set the value of a window, or delete it with None. An inactive window is read-only.

        A store that retains duplicates keeps the earlier values too.
        """
        if self.keeps_duplicates:
            self._number = (self._number + 1) & 0x7FFFFFFF
        key_bytes = (self._key.serialize(key) or b"") + _SUFFIX.pack(start_ms, self._number)
        if start_ms < self.segments.first_active_ms and self.segments.get(start_ms, key_bytes) is not None:
            return

        value_bytes = None if value is None else self._value.serialize(value)
        self.restore(key_bytes, value_bytes, timestamp)
        self._log(key_bytes, value_bytes, timestamp)

    def update(
        self, key: K, start_ms: int, add: WindowAggregator[V], value: Any, timestamp: int
    ) -> tuple[V | None, int]:
        """Update a window with the value and timestamp that `add` returns, and return them.

        This is faster than `get` and `put`. The store must not keep duplicates.
        """
        key_bytes = (self._key.serialize(key) or b"") + _SUFFIX.pack(start_ms, 0)
        found = self.segments.get(start_ms, key_bytes)
        if found is not None and start_ms < self.segments.first_active_ms:
            return add(None, value, timestamp)  # only a lagging cogroup stream reaches such a window

        new, latest = result = add(None if found is None else self._read(found), value, timestamp)
        value_bytes = None if new is None else self._value.serialize(new)
        if found is None or value_bytes is None:
            self.restore(key_bytes, value_bytes, latest)
        else:  # the window already exists, so a subclass's index needs no update
            self.segments.put(start_ms, key_bytes, TIMESTAMP.pack(latest) + value_bytes)

        self._log(key_bytes, value_bytes, latest)
        return result

    def restore(self, key: bytes, value: bytes | None, timestamp: int) -> None:
        """Apply a changelog record."""
        start_ms, self._number = _SUFFIX.unpack_from(key, len(key) - _SUFFIX.size)
        if value is not None:
            self.segments.put(start_ms, key, TIMESTAMP.pack(timestamp) + value)
        elif not self.keeps_duplicates:
            self.segments.put(start_ms, key, None)

    def fetch(self, key: K, from_ms: int, to_ms: int) -> Iterator[tuple[int, Timestamped[V]]]:
        """Iterate over the windows of `key` that start in this time range, each with its start time."""
        prefix = self._key.serialize(key) or b""
        start = prefix + _SUFFIX.pack(max(from_ms, 0), 0)
        # With a `to_ms` near TIME_MAX, the range for "p1" would also cover "p10" to "p19".
        end = prefix + _SUFFIX.pack(min(to_ms, self.segments.latest_ms) + 1, 0)
        for key_bytes, value in self.segments.range(from_ms, to_ms, start, end):
            start_ms = _start(key_bytes)
            if len(key_bytes) == len(start) and self.segments.is_live(start_ms):  # skip longer keys
                yield start_ms, self._read(value)

    def find(self, key: K, from_ms: int, to_ms: int) -> Iterator[tuple[Windowed[K], V]]:
        """Like `fetch`, but yield `Windowed` keys, and values without timestamps."""
        for start_ms, found in self.fetch(key, from_ms, min(to_ms, TIME_MAX - 1)):
            yield Windowed(key, start_ms, start_ms + self._size_ms), found.value

    def items(self, from_ms: int = 0, to_ms: int = TIME_MAX) -> Iterator[tuple[Windowed[K], V]]:
        """Iterate over all windows that start in the time range, earliest first."""
        found = sorted(
            (start_ms, key_bytes[: -_SUFFIX.size], key_bytes, value)  # keeps duplicates in order
            for key_bytes, value in self.segments.range(from_ms, to_ms)
            if from_ms <= (start_ms := _start(key_bytes)) <= to_ms and self.segments.is_live(start_ms)
        )
        for start_ms, key, _, value in found:
            window = Windowed(self._key.deserialize(key), start_ms, start_ms + self._size_ms)
            yield window, self._read(value).value

    def _read(self, value: bytes) -> Timestamped[V]:
        found = self._value.deserialize(value[8:]), TIMESTAMP.unpack_from(value)[0]
        return tuple.__new__(Timestamped, found)  # twice as fast as `Timestamped(…)`


def window_key(key: bytes, start_ms: int) -> bytes:
    """Return a window's changelog key, for a store without duplicates."""
    return key + _SUFFIX.pack(start_ms, 0)


def split_window_key(key_bytes: bytes) -> tuple[bytes, int]:
    """Split a changelog key into the record key and the window's start time."""
    return key_bytes[: -_SUFFIX.size], _start(key_bytes)


def _start(key_bytes: bytes) -> int:
    start_ms: int = _SUFFIX.unpack_from(key_bytes, len(key_bytes) - _SUFFIX.size)[0]
    return start_ms
