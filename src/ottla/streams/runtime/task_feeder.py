"""Feeds buffered records to a task, in batches that meet their deadline even if steps are slow."""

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
"""The largest batch whose asynchronous calls may overlap, unless a step's concurrency is higher."""
_OVERLAPPING_S: Final = 0.1
_OVERLAPPING_LATENCIES: Final = 4
"""The target duration of a batch of concurrent records, as a multiple of one record's latency.

A batch may always take 0.1 seconds, even if this multiple is shorter.
"""


class TaskFeeder:
    """Buffers one task's records, and decides how many to process at a time.

    A batch can normally end after any record. However, records whose asynchronous calls run concurrently can
    only be committed together, so their number must be chosen in advance. That number starts at 1, and then
    adapts to the previous batch's duration.
    """

    def __init__(self, task: StreamTask, supervision: Supervision | None = None) -> None:
        self._supervision = supervision
        self.task = task
        self.drop_warnings = DropWarnings(task)
        self.waiting = WaitingRecords(task.lanes, task.timestamp_function())
        self._now_s = asyncio.get_running_loop().time
        self._records_max = 1 if task.pipeline.concurrency else _BATCH_RECORDS_MAX
        self._batch: Sequence[RawRecord] = ()
        """The records whose calls haven't finished yet."""
        self.unfetched_inputs = task.inputs()
        """The inputs that haven't been fetched yet. The executor doesn't fire timers until this is empty.

        Otherwise, a task that keeps failing could commit another call to an overdue timer on every restart.
        """
        self.has_backlog = False
        """Whether the last batch ended before it had processed all ready records."""
        self.held_s = 0.0
        """How long records have been waiting without being processed."""
        self._fed_s = self._now_s()
        self.renewal_due_s = self._now_s()
        """When the task must next commit its offsets, even without new records. The executor advances this
        time."""
        self.uncommitted = 0
        """The number of records started in the open transaction. The executor resets this."""

    async def feed(
        self,
        is_at_end: Callable[[TopicPartition], bool],
        now_ms: int,
        ends_s: float,
        records_max: int = maxsize,
    ) -> Sequence[RawRecord]:
        """Process one batch, and return its records. No new record is started after `ends_s`.

        `is_at_end` returns whether a partition has been fully fetched. `now_ms` is wall-clock time, whereas
        `ends_s` is event-loop time. A halted task resumes its current batch instead of starting a new one.
        """
        began_s = self._now_s()
        if not self.task.pipeline.is_halted:
            self._begin_batch(is_at_end, now_ms, ends_s, min(records_max, self._records_max))
        latency_s = await finish_calls(self.task, self._supervision)

        batch = self._batch
        self._batch = ()
        if batch:  # only after the calls, because queries wait for these offsets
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
        self._report_first(is_held=not ready and self.waiting.is_held)

        remaining = iter(ready)
        try:
            self.task.process(_until(ends_s, self._now_s, remaining), now_ms)
        finally:
            self._batch = ready[: len(ready) - length_hint(remaining)]
            self.uncommitted += len(self._batch)
        self.has_backlog = len(self._batch) < len(ready) or len(ready) == records_max

    def _report_first(self, *, is_held: bool) -> None:
        """Report the next record to the progress tracker.

        A record that is waiting for an upstream task isn't reported, because the upstream task reports its
        own record. Neither is one that is waiting for a table, because the consumer reports what blocks it.
        """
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
