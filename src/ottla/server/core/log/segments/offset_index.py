"""A segment's offset index, which stores a batch position for roughly every 4 KiB (`OffsetIndex`).

Each entry is two big-endian int32s: a batch's last offset, relative to the segment's base offset, and the
batch's position. New entries stay in memory until `write` is called. If they are lost in a crash, recovery
rebuilds them, because the segment is above the recovery point. An inactive segment's index is loaded on first
use, and released at the next retention check.
"""

import sys
from array import array
from bisect import bisect_left, bisect_right

from ottla.host.ports import File

ENTRY_SIZE = 8


class OffsetIndex:
    """Maps offsets to file positions. Both the offsets and the positions are in ascending order."""

    __slots__ = ("_offsets", "_positions", "_written", "base_offset", "file", "max_entries")

    def __init__(self, file: File, base_offset: int, max_bytes: int, *, empty: bool = False) -> None:
        self.file = file
        self.base_offset = base_offset
        self.max_entries = max_bytes // ENTRY_SIZE
        self._offsets: array[int] | None = array("I") if empty else None
        self._positions = array("I")
        self._written = 0

    def __len__(self) -> int:
        return len(self._loaded())

    @property
    def room(self) -> int:
        """The number of entries that can still be added."""
        return self.max_entries - len(self._loaded())

    @property
    def entries(self) -> list[tuple[int, int]]:
        """All entries, as (offset, position) pairs."""
        relative = self._loaded()
        return [(self.base_offset + r, p) for r, p in zip(relative, self._positions, strict=True)]

    @property
    def last(self) -> tuple[int, int]:
        """The last entry's offset and position, or the start of the segment if the index is empty."""
        offsets = self._loaded()
        return (self.base_offset + offsets[-1], self._positions[-1]) if offsets else (self.base_offset, 0)

    def append(self, offset: int, position: int) -> None:
        offsets = self._loaded()
        relative = offset - self.base_offset
        assert not offsets or relative > offsets[-1], "index entries ascend"
        assert not offsets or position > self._positions[-1], "later offsets are at later positions"
        offsets.append(relative)
        self._positions.append(position)

    def lookup(self, offset: int) -> int:
        """Return the position of the batch that contains `offset`, or of an earlier batch."""
        offsets = self._loaded()
        relative = offset - self.base_offset
        slot = bisect_right(offsets, relative) if relative >= 0 else 0
        return self._positions[slot - 1] if slot else 0

    def position_at_or_below(self, position: int) -> int:
        """Return the last indexed position up to `position`, or 0 if there is none."""
        self._loaded()
        slot = bisect_right(self._positions, position)
        return self._positions[slot - 1] if slot else 0

    def position_above(self, position: int) -> int | None:
        """Return the first indexed position after `position`, or None if there is none."""
        self._loaded()
        slot = bisect_right(self._positions, position)
        return self._positions[slot] if slot < len(self._positions) else None

    def truncate_to(self, offset: int) -> None:
        """Remove the entries at or above `offset`."""
        offsets = self._loaded()
        kept = bisect_left(offsets, max(offset - self.base_offset, 0))
        del offsets[kept:], self._positions[kept:]
        self._written = min(self._written, kept)
        assert len(offsets) == len(self._positions), "every offset in the index has a position"

    def clear(self) -> None:
        self._offsets = array("I")
        self._positions = array("I")
        self._written = 0
        assert not len(self), "a cleared index does not load the old entries of its file"

    def write(self) -> None:
        """Write new entries to the file and set its exact size."""
        offsets = self._loaded()
        assert self._written <= len(offsets), "the file has no entries that the index lacks"

        if self._written < len(offsets):
            entries = array("I", bytes(ENTRY_SIZE * (len(offsets) - self._written)))
            entries[0::2] = offsets[self._written :]
            entries[1::2] = self._positions[self._written :]
            self.file.write(ENTRY_SIZE * self._written, _big_endian(entries).tobytes())
            self._written = len(offsets)

        if self.file.size() != ENTRY_SIZE * len(offsets):
            self.file.truncate(ENTRY_SIZE * len(offsets))

    def release(self) -> None:
        """Free the entries' memory. They are reloaded from the file on demand."""
        assert self._offsets is None or self._written == len(self._offsets), "all entries are in the file"
        self._positions = array("I")
        self._offsets = None

    def _loaded(self) -> "array[int]":
        if self._offsets is None:
            # If the process was killed, the active segment's index ends with unused, zero-filled entries.
            data = self.file.read(0, self.file.size()).rstrip(b"\0")
            entries = array("I", data.ljust(-(-len(data) // ENTRY_SIZE) * ENTRY_SIZE, b"\0"))
            _big_endian(entries)

            self._offsets = entries[0::2]
            self._positions = entries[1::2]
            assert len(self._offsets) == len(self._positions), "every offset in the index has a position"
            self._written = len(self._offsets)
        return self._offsets


def _big_endian(numbers: "array[int]") -> "array[int]":
    if sys.byteorder == "little":
        numbers.byteswap()
    return numbers
