"""A map whose entries expire. Entries of a period are stored together, to delete them in one step."""

from collections.abc import Iterator
from struct import Struct
from typing import Final

from ottla.streams.state.storage import Storage

_SEGMENT: Final = Struct(">q")
_SEGMENT_MS_MIN = 60_000
_LATEST: Final = b""
"""The key under which the latest time of all entries is stored. No entry has an empty key."""
TIME_MAX: Final = 2**63 - 1


class Segments:
    """Values by time and key. An entry expires when there is one that is `retention_ms` newer."""

    def __init__(self, storage: Storage, retention_ms: int) -> None:
        self._storage, self._retention_ms = storage, retention_ms
        self._segment_ms = max(retention_ms // 2, _SEGMENT_MS_MIN)
        self.reload()

    def reload(self) -> None:
        """Read the latest time from the storage. Called again after changes were undone."""
        latest = self._storage.get(_LATEST)
        self._latest_ms = -1 if latest is None else int.from_bytes(latest)
        self.first_live_ms = max(0, self._latest_ms - self._retention_ms + 1)
        """Entries before this time have expired."""

    def get(self, time_ms: int, key: bytes) -> bytes | None:
        return self._storage.get(self._prefix(time_ms) + key) if time_ms >= self.first_live_ms else None

    def put(self, time_ms: int, key: bytes, value: bytes | None) -> None:
        """Set a value, or delete it with None."""
        if time_ms > self._latest_ms:
            before, self._latest_ms = self.first_live_ms, time_ms
            self._storage.put(_LATEST, time_ms.to_bytes(8))
            self.first_live_ms = max(0, time_ms - self._retention_ms + 1)
            if before // self._segment_ms < self.first_live_ms // self._segment_ms:
                self._expire()
        key_bytes = self._prefix(time_ms) + key
        if value is None:
            self._storage.delete(key_bytes)
        elif time_ms >= self.first_live_ms:
            self._storage.put(key_bytes, value)

    def range(
        self, from_ms: int, to_ms: int, start: bytes = b"", end: bytes | None = None
    ) -> Iterator[tuple[bytes, bytes]]:
        """Iterate from the key `start` to before `end` in each segment of this period, the oldest first."""
        first, last = max(from_ms, self.first_live_ms), min(to_ms, self._latest_ms)
        for time_ms in range(first - first % self._segment_ms, last + 1, self._segment_ms):
            prefix = self._prefix(time_ms)
            after = self._prefix(time_ms + self._segment_ms) if end is None else prefix + end
            for key_bytes, value in self._storage.range(prefix + start, after):
                yield key_bytes[_SEGMENT.size :], value

    def is_live(self, time_ms: int) -> bool:
        return time_ms >= self.first_live_ms

    def _prefix(self, time_ms: int) -> bytes:
        return _SEGMENT.pack(time_ms // self._segment_ms)

    def _expire(self) -> None:
        for key_bytes, _ in self._storage.range(self._prefix(0), self._prefix(self.first_live_ms)):
            self._storage.delete(key_bytes)
