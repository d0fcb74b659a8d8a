"""A segment's time index, which maps timestamps to offsets (`TimeIndex`).

Each entry is 12 bytes: a big-endian int64 timestamp, and an int32 offset relative to the segment's base
offset. Both are in ascending order. Searches are rare, so they read the file rather than a cached copy. New
entries stay in memory until `write` is called.
"""

from bisect import bisect_left, bisect_right
from struct import Struct
from typing import NamedTuple

from ottla.host.ports import File
from ottla.protocol.records.batch import NO_TIMESTAMP

_ENTRY = Struct(">qI")
ENTRY_SIZE = _ENTRY.size


class TimestampOffset(NamedTuple):
    """The largest timestamp so far, and the last offset of the batch that contains it."""

    timestamp: int
    offset: int


class TimeIndex:
    """Maps timestamps to offsets. Both the timestamps and the offsets are in ascending order."""

    __slots__ = ("_last", "_new", "_written", "base_offset", "file", "max_entries")

    def __init__(self, file: File, base_offset: int, max_bytes: int, *, empty: bool = False) -> None:
        self.file = file
        self.base_offset = base_offset
        self.max_entries = max_bytes // ENTRY_SIZE
        self._new = bytearray()
        """Entries that haven't been written yet, already in their on-disk format."""
        self._written: int | None = 0 if empty else None
        self._last: TimestampOffset | None = TimestampOffset(NO_TIMESTAMP, base_offset) if empty else None

    def __len__(self) -> int:
        return self._count_written() + len(self._new) // ENTRY_SIZE

    @property
    def room(self) -> int:
        """How many entries can still be added, excluding the slot that is reserved for the roll."""
        return self.max_entries - 1 - len(self)

    @property
    def last(self) -> TimestampOffset:
        """The last entry, or NO_TIMESTAMP and the base offset if there is none."""
        if self._last is None:
            count = len(self)
            self._last = self[count - 1] if count else TimestampOffset(NO_TIMESTAMP, self.base_offset)
            assert self._last.offset >= self.base_offset, "entries point into their segment"
        return self._last

    def __getitem__(self, slot: int) -> TimestampOffset:
        written = self._count_written()
        if slot >= written:
            timestamp, relative = _ENTRY.unpack_from(self._new, ENTRY_SIZE * (slot - written))
        else:
            timestamp, relative = _ENTRY.unpack(self.file.read(ENTRY_SIZE * slot, ENTRY_SIZE))
        return TimestampOffset(timestamp, self.base_offset + relative)

    def append(self, timestamp: int, offset: int) -> None:
        """Add an entry if `timestamp` is larger than the last entry's timestamp."""
        if timestamp > self.last.timestamp:
            assert offset >= self.last.offset or not len(self), "index entries ascend"
            self._last = TimestampOffset(timestamp, offset)
            self._new += _ENTRY.pack(timestamp, offset - self.base_offset)

    def lookup(self, timestamp: int) -> TimestampOffset:
        """Return the last entry at or before `timestamp`."""
        slot = bisect_right(range(len(self)), timestamp, key=lambda slot: self[slot].timestamp)
        return self[slot - 1] if slot else TimestampOffset(NO_TIMESTAMP, self.base_offset)

    def truncate_to(self, offset: int) -> None:
        """Remove the entries at or above `offset`."""
        kept = bisect_left(range(len(self)), offset, key=lambda slot: self[slot].offset)
        written = self._count_written()
        del self._new[ENTRY_SIZE * max(kept - written, 0) :]
        self._written = min(written, kept)
        self._last = None
        assert not len(self) or self.last.offset < offset, "no entry points to truncated records"

    def clear(self) -> None:
        self._new = bytearray()
        self._written = 0
        self._last = None
        assert not len(self), "a cleared index does not load the old entries of its file"

    def write(self) -> None:
        """Write new entries to the file and set its exact size."""
        written = self._count_written()
        if self._new:
            self.file.write(ENTRY_SIZE * written, self._new)
            written = self._written = len(self)
            self._new = bytearray()
        file_size = self.file.size()
        assert file_size >= ENTRY_SIZE * written, "every written entry is in the file"
        if file_size != ENTRY_SIZE * written:
            self.file.truncate(ENTRY_SIZE * written)

    def _count_written(self) -> int:
        """Count the entries in the file, ignoring any zero-filled tail left by a killed process."""
        if self._written is None:
            assert not self._new, "the entries of the file are counted before any is added"
            slots = range(self.file.size() // ENTRY_SIZE)
            self._written = bisect_left(slots, True, key=self._is_unused)
        return self._written

    def _is_unused(self, slot: int) -> bool:
        return not any(self.file.read(ENTRY_SIZE * slot, ENTRY_SIZE))
