"""Helpers for the offset ranges of the log batches read on behalf of a share group."""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from ottla.server.core.shares.record_state import RecordState, StateBatch


class LogBatch(NamedTuple):
    """The first and last offsets of a batch in the log."""

    first: int
    last: int


def contiguous_ranges(log: Sequence[LogBatch]) -> Iterator[tuple[int, int]]:
    """Yield the first and last offsets of each contiguous run of batches. `log` must not be empty."""
    first = log[0].first
    for before, after in pairwise(log):
        if after.first > before.last + 1:
            yield first, before.last
            first = after.first
    yield first, log[-1].last


def end_of_batch(log: Sequence[LogBatch], offset: int) -> int:
    """Return the last offset of the batch that contains `offset`, or `offset` if there is no such batch."""
    index = bisect_right(log, offset, key=lambda batch: batch.first) - 1
    return max(offset, log[index].last) if index >= 0 else offset


def split_at_batches(
    first: int, last: int, delivery_count: int, log: Sequence[LogBatch], size: int
) -> list[StateBatch]:
    """Split acquired records at log batch boundaries. All but the last part have at least `size` records."""
    divided: list[StateBatch] = []
    for batch in log:
        if first < batch.first <= last and batch.first - first >= size:
            divided.append(StateBatch(first, batch.first - 1, RecordState.ACQUIRED, delivery_count))
            first = batch.first
    return [*divided, StateBatch(first, last, RecordState.ACQUIRED, delivery_count)]
