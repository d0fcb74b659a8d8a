"""Uses a committed offset's metadata to record which later records have already been handled.

While offset 5 waits for a retry, other keys keep going, but the group can only commit 5. If 6, 7 and 9 have
been handled, the metadata is `ottla.handled:5:0:1+2,1+1`: the offset, a leader epoch, and then a list of
pairs. Each pair gives the number of unhandled offsets, and the number of handled offsets that follow them.
This lets the partition's next owner skip 6, 7 and 9.
"""

import re
from bisect import bisect_right
from collections.abc import Sequence
from typing import Final, NamedTuple

from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.consumer.record import RawRecord

_FORMAT: Final = re.compile(r"ottla\.handled:(\d{1,19}):(-?\d{1,10}):((?:\d{1,19}\+\d{1,19}(?:,|$))+)")
_CHARACTERS_MAX: Final = 4_096
"""The default `offset.metadata.max.bytes`. Ranges that don't fit are dropped, so their records may be handled
again."""


class HandledRanges(NamedTuple):
    """The offset ranges that have already been handled, in ascending order."""

    ranges: Sequence[range] = ()
    leader_epoch: int = -1
    """Records with a newer epoch don't count as handled, because they replaced the originals after a log
    truncation."""

    @classmethod
    def of(cls, position: CommittedOffset) -> "HandledRanges":
        """Parse an offset's metadata.

        The metadata is ignored if Ottla didn't write it, or if it was copied from another offset.
        """
        match = _FORMAT.fullmatch(position.metadata or "")
        if match is None or int(match[1]) != position.offset:
            return cls()

        ranges = []
        stop = position.offset
        for unhandled, handled in re.findall(r"(\d+)\+(\d+)", match[3]):
            start = stop + int(unhandled)
            stop = start + int(handled)
            ranges.append(range(start, stop))
        return cls(ranges, int(match[2]))

    def covers(self, record: RawRecord) -> bool:
        index = bisect_right(self.ranges, record.offset, key=lambda offsets: offsets.start)
        return (
            index > 0 and record.offset in self.ranges[index - 1] and record.leader_epoch <= self.leader_epoch
        )

    def attach_to(self, position: CommittedOffset) -> CommittedOffset:
        """Return `position` with these ranges as its metadata. No range may start before `position`."""
        pairs = ""
        stop = position.offset
        for offsets in filter(None, self.ranges):
            assert offsets.start >= stop, "ranges ascend from the committed offset"
            pairs += f"{offsets.start - stop}+{offsets.stop - offsets.start},"
            stop = offsets.stop

        text = f"ottla.handled:{position.offset}:{self.leader_epoch}:{pairs}"
        return position._replace(metadata=text[:_CHARACTERS_MAX].rpartition(",")[0])
