"""A map whose entries expire.

Entries are grouped into time segments, so that expired entries are adjacent in the storage. A segment can
hold millions of entries, so each write deletes only a few. Deleting them all at once would stall the task,
and its `Journal` would keep every deleted value in memory.
"""

from collections.abc import Iterable, Iterator
from itertools import islice
from struct import Struct
from typing import Final

from ottla.streams.state.backends.storage import Storage
from ottla.streams.state.stores.key_value import ChangelogWriter

_SEGMENT: Final = Struct(">q")
_SEGMENT_MS_MIN = 60_000
_LATEST: Final = b""
"""The key that stores the latest time of any entry. This key can't collide with an entry, because no entry
has an empty key."""
_MISSING_TO: Final = b"\x81"
"""The key that stores the time passed to `set_missing_to`. It sorts after all entries and their index."""
_DELETIONS_PER_CHANGE: Final = 2
"""The number of old entries to delete with each write.

Deletions must outpace the writes, but must not make a transaction too large.
"""
_EXPIRED_PER_WRITE: Final = 16
"""Expired entries don't need changelog tombstones, so each write can afford to delete more of them."""
TIME_MAX: Final = 2**63 - 1


class Segments:
    """Stores values by time and key. An entry expires once another entry is `retention_ms` newer.

    An entry is *active* until the last `extra_ms` of its retention period. After that, the entry is only kept
    for queries. Aggregations ignore inactive entries, so their results don't depend on the retention.
    """

    def __init__(self, storage: Storage, retention_ms: int, extra_ms: int = 0) -> None:
        self._storage = storage
        self._retention_ms = retention_ms
        self._active_ms = retention_ms - extra_ms
        self._segment_ms = max(retention_ms // 2, _SEGMENT_MS_MIN)
        self.reload()

    def reload(self) -> None:
        """Read the latest time from storage. Also called after changes are rolled back."""
        latest = self._storage.get(_LATEST)
        self.latest_ms = -1 if latest is None else int.from_bytes(latest)
        """The latest time of any entry, or -1."""
        self.first_live_ms = self.first_needed_ms
        """Entries before this time have expired."""
        self.first_active_ms = self.latest_ms - self._active_ms + 1
        """Entries before this time are inactive or have expired. The value may be negative."""
        self._deleted_before = self._prefix(0)
        """Every entry before this storage key has been deleted."""
        self._expired_before = self._prefix(self.first_live_ms)

    @property
    def first_needed_ms(self) -> int:
        """Entries before this time are outside the retention period."""
        return max(0, self.latest_ms - self._retention_ms + 1)

    def get(self, time_ms: int, key: bytes) -> bytes | None:
        return self._storage.get(self._prefix(time_ms) + key) if time_ms >= self.first_live_ms else None

    def put(self, time_ms: int, key: bytes, value: bytes | None) -> None:
        """Set a value, or delete it with None."""
        if time_ms > self.latest_ms:
            before = self.first_live_ms
            self.latest_ms = time_ms
            self._storage.put(_LATEST, time_ms.to_bytes(8))
            self.first_live_ms = max(0, time_ms - self._retention_ms + 1)
            self.first_active_ms = time_ms - self._active_ms + 1
            if before // self._segment_ms < self.first_live_ms // self._segment_ms:
                self._expired_before = self._prefix(self.first_live_ms)

        if self._deleted_before < self._expired_before:
            self._delete_oldest(self._expired_before, _EXPIRED_PER_WRITE)

        key_bytes = self._prefix(time_ms) + key
        if value is None:
            self._storage.delete(key_bytes)
        elif time_ms >= self.first_live_ms:
            self._storage.put(key_bytes, value)

    def range(
        self, from_ms: int, to_ms: int, start: bytes = b"", end: bytes | None = None
    ) -> Iterator[tuple[bytes, bytes]]:
        """Iterate over the keys in [`start`, `end`) for each segment in the time range, oldest first."""
        first = max(from_ms, self.first_live_ms)
        last = min(to_ms, self.latest_ms)
        for time_ms in self._starts(first - first % self._segment_ms, last):
            prefix = self._prefix(time_ms)
            after = self._prefix(time_ms + self._segment_ms) if end is None else prefix + end
            for key_bytes, value in self._storage.range(prefix + start, after):
                yield key_bytes[_SEGMENT.size :], value

    def is_live(self, time_ms: int) -> bool:
        return time_ms >= self.first_live_ms

    def set_missing_to(self, time_ms: int) -> None:
        """Record that entries up to this time may be missing, because they couldn't be restored."""
        stored = self._storage.get(_MISSING_TO) or b""
        self._storage.put(_MISSING_TO, max(stored, max(time_ms, 0).to_bytes(8)))

    def may_lack_entries(self, time_ms: int) -> bool:
        """Return whether a missing entry could still be active once a record with this time has arrived."""
        stored = self._storage.get(_MISSING_TO)
        return stored is not None and max(time_ms, self.latest_ms) - self._active_ms < int.from_bytes(stored)

    def _starts(self, first_ms: int, last_ms: int) -> Iterable[int]:
        """Return the start times of the segments from `first_ms` to `last_ms` that may hold entries."""
        return range(first_ms, last_ms + 1, self._segment_ms)

    def _prefix(self, time_ms: int) -> bytes:
        return _SEGMENT.pack(time_ms // self._segment_ms)

    def _delete_oldest(self, end: bytes, count: int) -> list[bytes]:
        """Delete up to `count` entries before the storage key `end`, and return their storage keys."""
        keys = [key for key, _ in islice(self._storage.range(self._deleted_before, end), count)]
        for key in keys:
            self._storage.delete(key)

        self._deleted_before = keys[-1] if keys else end
        return keys


class JoinedSegments(Segments):
    """Segments for a table that is joined with other windowed tables, which may lag without limit.

    An entry is needed until it falls outside the retention period in every joined table. For example, with a
    retention of 1 hour, if this table is at 12:00 and the other is at 9:00, the entries from 8:00 onwards are
    needed.

    Only the active task knows how far the other tables have progressed, so entries never expire by
    themselves, and `first_live_ms` stays at 0. Instead, the task deletes entries in `log_and_clean` and
    writes tombstones to the changelog.
    """

    def __init__(self, storage: Storage, retention_ms: int, log: ChangelogWriter) -> None:
        super().__init__(storage, retention_ms)
        self._log = log
        self.joined: list[Segments] = [self]
        """The segments of every joined table, which the task fills in."""

    def reload(self) -> None:
        super().reload()
        self.first_live_ms = 0
        self.first_active_ms = 0
        self._expired_before = self._prefix(0)

    def put(self, time_ms: int, key: bytes, value: bytes | None) -> None:
        """Set or delete a value. Time is advanced first, so that `Segments.put` doesn't expire anything."""
        if time_ms > self.latest_ms:
            self.latest_ms = time_ms
            self._storage.put(_LATEST, time_ms.to_bytes(8))
        super().put(time_ms, key, value)

    def log_and_clean(self, key: bytes, value: bytes | None, timestamp: int) -> None:
        """Log a change, and delete some entries that none of the joined tables needs."""
        self._log(key, value, timestamp)
        end = self._prefix(min(segments.first_needed_ms for segments in self.joined))
        if self._deleted_before < end:
            for key_bytes in self._delete_oldest(end, _DELETIONS_PER_CHANGE):
                self._log(key_bytes[_SEGMENT.size :], None, timestamp)

    def _starts(self, first_ms: int, last_ms: int) -> Iterator[int]:
        """Return the start times of the non-empty segments only.

        The time range isn't limited by a retention period here, so listing all possible segments could take
        too long.
        """
        end = _SEGMENT.pack(last_ms // self._segment_ms + 1)
        while entry := next(self._storage.range(self._prefix(first_ms), end), None):
            start_ms = _SEGMENT.unpack_from(entry[0])[0] * self._segment_ms
            yield start_ms
            first_ms = start_ms + self._segment_ms


class SegmentedStore:
    """The base class of window stores and session stores."""

    def __init__(
        self, storage: Storage, log: ChangelogWriter, retention_ms: int, *, extra_ms: int, is_joined: bool
    ) -> None:
        if is_joined:
            joined = JoinedSegments(storage, retention_ms, log)
            self.segments: Segments = joined
            self._log: ChangelogWriter = joined.log_and_clean
        else:
            self.segments = Segments(storage, retention_ms, extra_ms)
            self._log = log

    def reload(self) -> None:
        """Reread the latest time from storage after changes are rolled back."""
        self.segments.reload()
