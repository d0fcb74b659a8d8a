"""Finds the offsets within a batch whose records have been removed by compaction."""

from collections.abc import Iterable
from contextlib import suppress
from itertools import pairwise
from typing import Final

from ottla.host.ports import File
from ottla.protocol.records.batch import BatchHeader, validate
from ottla.protocol.records.records import find_spans, record_bytes
from ottla.protocol.records.work import BYTES_PER_STEP, WorkBudget, WorkBudgetExceeded
from ottla.server.core.log.readable_log import UNREADABLE
from ottla.server.core.shares.log_batches import LogBatch

_SMALL_GAP_MAX: Final = 100
"""The largest gap that isn't worth looking for.

Members acquire and acknowledge such gaps themselves, which is cheaper than reading the records here.
"""
_STEPS_MAX: Final = 2_000
"""The work budget for a single partition, kept small because a request can cover many partitions."""


def may_have_gaps(header: BatchHeader) -> bool:
    """Return whether a batch is missing enough records for `find_gaps` to be worth running."""
    return header.last_offset_delta + 1 - header.record_count > _SMALL_GAP_MAX


def find_gaps(file: File, batches: Iterable[tuple[int, BatchHeader]]) -> list[LogBatch]:
    """Return the large gaps in the batches at these positions. Raises OSError.

    A batch that is corrupt or too large is assumed to have no gaps, so the member acquires all of its
    offsets.
    """
    budget = WorkBudget()
    budget.steps = _STEPS_MAX

    gaps: list[LogBatch] = []
    for position, header in batches:
        with suppress(WorkBudgetExceeded, *UNREADABLE):
            budget.spend(header.size // BYTES_PER_STEP)
            batch = file.read(position, header.size)
            validate(batch, 0, header)
            records = find_spans(record_bytes(batch, 0, header, budget), header.record_count)
            offsets = [header.base_offset + record.offset_delta for record in records]
            gaps += [
                LogBatch(before + 1, after - 1)
                for before, after in pairwise([header.base_offset - 1, *offsets, header.last_offset + 1])
                if after - before - 1 > _SMALL_GAP_MAX
            ]

    return gaps
