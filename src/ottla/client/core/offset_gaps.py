"""Uses a committed offset's metadata to record that the offsets just before it hold nothing to read.

A reader that keeps its offsets in a database stores one only with a record. If a transaction marker follows
that record, the stored offset is the marker's. Once retention has deleted the marker, the reader would seem
to have missed a record. So it also commits its position, with the metadata `ottla.gap:5:6`: a reader that
has stored 5 can continue at 6. A database that has lost records holds a lower offset, which isn't covered.
"""

import re
from typing import Final

from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.handled_ranges import HandledRanges

_FORMAT: Final = re.compile(r"ottla\.gap:(\d{1,19}):(\d{1,19})")


def gap_start(position: CommittedOffset) -> int:
    """Return the first offset from which there is nothing to read until `position`.

    The metadata is ignored if it was copied from another offset.
    """
    match = _FORMAT.fullmatch(position.metadata or "")
    return int(match[1]) if match and int(match[2]) == position.offset else position.offset


def with_gap(start: int, position: CommittedOffset) -> CommittedOffset:
    """Return `position`, noting that there is nothing to read between `start` and it."""
    return position._replace(
        metadata=f"ottla.gap:{start}:{position.offset}" if start < position.offset else ""
    )


def past_gap(stored: int, commit: CommittedOffset | None) -> CommittedOffset:
    """Return where to continue, given a stored offset and the group's commit."""
    is_covered = commit is not None and gap_start(commit) <= stored < commit.offset
    return with_gap(stored, CommittedOffset(commit.offset if commit and is_covered else stored))


def skip_to(offset: int, commit: CommittedOffset) -> CommittedOffset:
    """Move a commit forward for an operator. Other metadata, such as a Streams task's, stays as it is."""
    if offset == commit.offset:
        return commit
    if commit.metadata and not (_FORMAT.fullmatch(commit.metadata) or HandledRanges.of(commit).ranges):
        return CommittedOffset(offset, metadata=commit.metadata)
    return with_gap(gap_start(commit), CommittedOffset(offset))
