"""Merges the state batches that were written for a partition over time."""

from collections.abc import Iterable
from heapq import heappop, heappush
from itertools import pairwise

from ottla.server.core.shares.record_state import RecordState, StateBatch


def combine_batches(batches: Iterable[StateBatch], start_offset: int) -> list[StateBatch]:
    """Merge batches into as few as possible, with one state per record from `start_offset` onwards.

    Where batches overlap, the one with the higher delivery count is considered newer, and ties go to the
    higher state number. The order in which the batches were written therefore doesn't matter.
    """
    relevant = sorted(
        [
            batch if batch.first >= start_offset else batch._replace(first=start_offset)
            for batch in batches
            if batch.last >= start_offset
        ]
    )
    boundaries = sorted({batch.first for batch in relevant} | {batch.last + 1 for batch in relevant})

    combined: list[StateBatch] = []
    overlapping: list[tuple[int, int, int]] = []
    """A heap of (-delivery count, -state, last offset), which keeps the newest state on top."""
    index = 0
    for first, end in pairwise(boundaries):
        while index < len(relevant) and relevant[index].first == first:
            batch = relevant[index]
            heappush(overlapping, (-batch.delivery_count, -batch.state, batch.last))
            index += 1
        while overlapping and overlapping[0][2] < first:
            heappop(overlapping)
        if overlapping:
            count, state, _ = overlapping[0]
            _append(combined, StateBatch(first, end - 1, RecordState(-state), -count))
    return combined


def _append(batches: list[StateBatch], batch: StateBatch) -> None:
    """Append `batch`, or extend the last batch if the two are adjacent and have the same state."""
    if batches and batches[-1].last + 1 == batch.first and batches[-1][2:] == batch[2:]:
        batches[-1] = batches[-1]._replace(last=batch.last)
    else:
        batches.append(batch)
