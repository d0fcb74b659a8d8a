"""The time index of a segment: maps timestamps to offsets (`TimeIndex`).

An entry has 12 bytes: the timestamp as big-endian int64, and the offset relative to the segment's base offset
as int32. Both are ascending. Searches read the file, instead of a cached copy, because searches are rare. New
entries stay in memory until `write`.
"""

from bisect import bisect_left, bisect_right
from struct import Struct
from typing import NamedTuple

from ottla.host.ports import File
from ottla.protocol.records.batch import NO_TIMESTAMP

_ENTRY = Struct(">qI")
ENTRY_SIZE = _ENTRY.size


class TimestampOffset(NamedTuple):
    """The largest timestamp so far, and the last offset of the batch that has it."""

    timestamp: int
    offset: int


class TimeIndex:
    """Entries in ascending order of timestamps and offsets."""

    __slots__ = ("_last", "_new", "_written", "base_offset", "file", "max_entries")

    def __init__(self, file: File, base_offset: int, max_bytes: int, *, empty: bool = False) -> None:
        self.file = file
        self.base_offset = base_offset
        self.max_entries = max_bytes // ENTRY_SIZE
        self._new = bytearray()
        """The unwritten entries, encoded as in the file."""
        self._written: int | None = 0 if empty else None
        self._last: TimestampOffset | None = TimestampOffset(NO_TIMESTAMP, base_offset) if empty else None

    def __len__(self) -> int:
        return self._in_file() + len(self._new) // ENTRY_SIZE

    @property
    def room(self) -> int:
        """Number of entries that can still be added. One more is reserved for the entry that a roll adds."""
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
        written = self._in_file()
        if slot >= written:
            timestamp, relative = _ENTRY.unpack_from(self._new, ENTRY_SIZE * (slot - written))
        else:
            timestamp, relative = _ENTRY.unpack(self.file.read(ENTRY_SIZE * slot, ENTRY_SIZE))
        return TimestampOffset(timestamp, self.base_offset + relative)

    def append(self, timestamp: int, offset: int) -> None:
        """Add an entry if the timestamp is larger than the last one."""
        if timestamp > self.last.timestamp:
            assert offset >= self.last.offset or not len(self), "index entries ascend"
            self._last = TimestampOffset(timestamp, offset)
            self._new += _ENTRY.pack(timestamp, offset - self.base_offset)

    def lookup(self, timestamp: int) -> TimestampOffset:
        """Return the last entry up to `timestamp`."""
        slot = bisect_right(range(len(self)), timestamp, key=lambda slot: self[slot].timestamp)
        return self[slot - 1] if slot else TimestampOffset(NO_TIMESTAMP, self.base_offset)

    def truncate_to(self, offset: int) -> None:
        """Keep the entries below `offset`."""
        kept = bisect_left(range(len(self)), offset, key=lambda slot: self[slot].offset)
        written = self._in_file()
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
        written = self._in_file()
        if self._new:
            self.file.write(ENTRY_SIZE * written, self._new)
            written = self._written = len(self)
            self._new = bytearray()
        file_size = self.file.size()
        assert file_size >= ENTRY_SIZE * written, "every written entry is in the file"
        if file_size != ENTRY_SIZE * written:
            self.file.truncate(ENTRY_SIZE * written)

    def _in_file(self) -> int:
        """Return the number of entries in the file. After a kill, it may end with unused entries of zeros."""
        if self._written is None:
            assert not self._new, "the entries of the file are counted before any is added"
            slots = range(self.file.size() // ENTRY_SIZE)
            self._written = bisect_left(slots, True, key=self._is_unused)
        return self._written

    def _is_unused(self, slot: int) -> bool:
        return not any(self.file.read(ENTRY_SIZE * slot, ENTRY_SIZE))
