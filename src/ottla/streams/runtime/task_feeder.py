"""Passes buffered records to a task, in batches that meet their deadline even if the steps are slow."""

import asyncio
from collections.abc import Callable, Iterable, Iterator, Sequence
from operator import length_hint
from sys import maxsize
from typing import Final

from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.streams.runtime.async_calls import Supervision, finish_calls
from ottla.streams.runtime.drop_warnings import DropWarnings
from ottla.streams.tasks.task import StreamTask
from ottla.streams.tasks.waiting_records import WaitingRecords

_BATCH_RECORDS_MAX: Final = 2_000
"""The maximum batch size. It limits the work wasted on sorting records that miss the batch's deadline."""
_OVERLAPPING_RECORDS_MAX: Final = 256
"""Largest batch of records whose asynchronous calls overlap, unless a step has a higher concurrency."""
_OVERLAPPING_S: Final = 0.1
_OVERLAPPING_LATENCIES: Final = 4
"""The target duration of a batch of concurrent records, as a multiple of one record's latency.

A batch may always take 0.1 seconds, even if this multiple is shorter.
"""


class TaskFeeder:
    """The records that wait for one task.

    A batch can end after any record. But records whose asynchronous calls run concurrently can only be
    committed together, so their number must be chosen before they start. This number begins at 1, and is then
    adapted to the duration of the previous batch.
    """

    def __init__(self, task: StreamTask, supervision: Supervision | None = None) -> None:
        self._supervision = supervision
        self.task = task
        self.drop_warnings = DropWarnings(task)
        self.waiting = WaitingRecords(task.lanes, task.timestamp_function())
        self._now_s = asyncio.get_running_loop().time
        self._records_max = 1 if task.pipeline.concurrency else _BATCH_RECORDS_MAX
        self._batch: Sequence[RawRecord] = ()
        """The records whose calls have not ended yet."""
        self.unfetched_inputs = task.inputs()
        """The inputs before their first fetch. The executor removes them, and only then calls timers.

        Otherwise a task that keeps failing could commit one more call of an overdue timer at each start.
        """
        self.has_backlog = False
        """Whether the last batch ended before it had processed all ready records."""
        self.held_s = 0.0
        """For how long records have waited without a batch."""
        self._fed_s = self._now_s()
        self.renewal_due_s = self._now_s()
        """When the task must commit its offsets even without records. The executor moves it."""
        self.uncommitted = 0
        """How many records were begun in the open transaction. The executor resets it."""

    async def feed(
        self,
        is_at_end: Callable[[TopicPartition], bool],
        now_ms: int,
        ends_s: float,
        records_max: int = maxsize,
    ) -> Sequence[RawRecord]:
        """Process one batch, and return its records. No further record starts after `ends_s`.

        `is_at_end` returns whether all records of a partition were fetched. `now_ms` is the time by the wall
        clock, and `ends_s` a time of the event loop. A halted task continues its batch instead.
        """
        began_s = self._now_s()
        if not self.task.pipeline.is_halted:
            self._begin_batch(is_at_end, now_ms, ends_s, min(records_max, self._records_max))
        latency_s = await finish_calls(self.task, self._supervision)
        batch = self._batch
        self._batch = ()
        if batch:  # after the calls: queries wait for these offsets
            self.task.offsets |= self.waiting.remove(batch)
        if batch and self.task.pipeline.can_overlap:
            self._adapt(len(batch), self._now_s() - began_s, latency_s)
        return batch

    def _begin_batch(
        self, is_at_end: Callable[[TopicPartition], bool], now_ms: int, ends_s: float, records_max: int
    ) -> None:
        ready = self.waiting.ready(is_at_end, records_max)
        if ready or not self.waiting:
            self._fed_s = self._now_s()
        self.held_s = self._now_s() - self._fed_s
        self._report_first(is_held=not ready and self.waiting.needs_check)
        remaining = iter(ready)
        try:
            self.task.process(_until(ends_s, self._now_s, remaining), now_ms)
        finally:
            self._batch = ready[: len(ready) - length_hint(remaining)]
            self.uncommitted += len(self._batch)
        self.has_backlog = len(self._batch) < len(ready) or len(ready) == records_max

    def _report_first(self, *, is_held: bool) -> None:
        """Report the next record, unless it waits for an earlier task. That task reports its own record."""
        if self._supervision is None or self.waiting.first is None:
            return
        if not is_held:
            self._supervision.progress.begin(self.task, self.waiting.first)
        elif not self.uncommitted:
            self._supervision.progress.hold(self.task)

    def _adapt(self, records: int, duration_s: float, latency_s: float) -> None:
        """Choose the number of concurrent records for the next batch, based on the last batch's duration."""
        limit = max(_OVERLAPPING_RECORDS_MAX, *self.task.pipeline.concurrency.values())
        wanted_s = max(_OVERLAPPING_S, _OVERLAPPING_LATENCIES * latency_s)
        fitting = int(records * wanted_s / duration_s) if duration_s else limit
        self._records_max = max(1, min(fitting, _OVERLAPPING_LATENCIES * self._records_max, limit))


def _until(ends_s: float, now_s: Callable[[], float], records: Iterable[RawRecord]) -> Iterator[RawRecord]:
    for record in records:
        yield record
        if now_s() >= ends_s:
            return
