"""Finds the offsets whose records compaction has removed from a batch."""

from collections.abc import Iterable
from contextlib import suppress
from itertools import pairwise
from typing import Final

from ottla.host.ports import File
from ottla.protocol.records.batch import BatchHeader, validate
from ottla.protocol.records.records import record_bytes, spans
from ottla.protocol.records.work import BYTES_PER_STEP, WorkBudget, WorkBudgetExceeded
from ottla.server.core.log.readable_log import UNREADABLE
from ottla.server.core.shares.log_batches import LogBatch

_SMALL_GAP_MAX: Final = 100
"""Members acquire smaller gaps and acknowledge them, which costs less than reading the records here."""
_STEPS_MAX: Final = 2_000
"""The allowance for one partition. A request can have many partitions."""


def may_have_gaps(header: BatchHeader) -> bool:
    """Return whether a batch lacks so many records that `find_gaps` should read it."""
    return header.last_offset_delta + 1 - header.record_count > _SMALL_GAP_MAX


def find_gaps(file: File, batches: Iterable[tuple[int, BatchHeader]]) -> list[LogBatch]:
    """Return the large gaps in the batches at these positions. Raises OSError.

    A batch that is damaged or too large has no gaps, so the member gets all its offsets.
    """
    allowance = WorkBudget()
    allowance.steps = _STEPS_MAX
    gaps: list[LogBatch] = []
    for position, header in batches:
        with suppress(WorkBudgetExceeded, *UNREADABLE):
            allowance.spend(header.size // BYTES_PER_STEP)
            batch = file.read(position, header.size)
            validate(batch, 0, header)
            records = spans(record_bytes(batch, 0, header, allowance), header.record_count)
            offsets = [header.base_offset + record.offset_delta for record in records]
            gaps += [
                LogBatch(before + 1, after - 1)
                for before, after in pairwise([header.base_offset - 1, *offsets, header.last_offset + 1])
                if after - before - 1 > _SMALL_GAP_MAX
            ]
    return gaps
