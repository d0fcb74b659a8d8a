"""Tracks records that tasks have started but not committed, for use in health checks."""

import asyncio
from collections.abc import Collection, Container, Iterable
from math import inf
from typing import Any, Final, NamedTuple

from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.health import NO_OFFSET, Health, WaitingRecord
from ottla.client.core.progress_watch import ProgressWatch
from ottla.client.runtime.ports import current_ports
from ottla.client.runtime.timed_call import CANCELLING_MS
from ottla.protocol.ids import TopicPartition
from ottla.streams.settings import StreamsSettings
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topology.failures import Failure
from ottla.streams.topology.work import (
    Identity,
    Position,
    TimerCall,
    Work,
    describe_work,
    identity_of,
    is_replay,
    position_of,
)

_EXPIRY_MS: Final = 60_000
"""A failed replay or timer stops counting as waiting if the failure doesn't recur within this time.

The failure stops recurring when an operator discards the replay, or when the task restarts without the timer.
"""


class _Step(NamedTuple):
    """The application code that is currently running."""

    task: StreamTask
    call_work: Work | None
    """The work that an asynchronous call is doing. For a plain step, the task tracks this itself."""
    began_ms: int
    responded_ms: int
    """When the event loop was last known to be responsive."""

    @property
    def work(self) -> Work:
        return self.call_work or self.task.current.work


class _Failed(NamedTuple):
    task_id: str
    work: Work
    expires_ms: int | None


class Progress:
    """Tracks where tasks are blocked. Any thread may read `health` and `waiting_records`.

    To avoid any per-record cost, it watches only failed records, the running step, and each task's first
    record in the open transaction.
    """

    def __init__(self, settings: StreamsSettings) -> None:
        self._stall_timeout_ms = settings.stall_timeout_ms
        self._hung_after_ms = settings.call_timeout_ms + CANCELLING_MS
        self._watch = ProgressWatch(settings.stall_timeout_ms)
        self._now_s = asyncio.get_running_loop().time
        self._wall_s = current_ports().wall_s
        self._first: dict[str, Position] = {}
        """The first uncommitted record, by task id."""
        self._failed: dict[Position, _Failed] = {}
        self._step: _Step | None = None
        self.hung_calls: dict[asyncio.Task[Any], str] = {}
        """The calls that are still running despite being cancelled, with their task ids."""

    def health(self) -> Health:
        """Return the process's health, assuming that it has started and is connected."""
        waiting = self.waiting_records()
        step = self._step
        if step is not None and self._now_ms() - step.responded_ms > self._hung_after_ms:
            return Health(
                "hung", f"A step is blocking the event loop at {describe_work(step.work)}.", waiting
            )

        if task_ids := list(self.hung_calls.values()):
            return Health("hung", f"A call in task {task_ids[0]} can't be cancelled.", waiting)
        return Health.of_reader(waiting)

    def waiting_records(self) -> tuple[WaitingRecord, ...]:
        now_ms = self._now_ms()
        wall_ms = int(self._wall_s() * 1000)
        waiting = self._watch.waiting_records(now_ms, wall_ms)
        if (step := self._step) is None:
            return waiting

        # The other records in the open transaction are only waiting for this step.
        failed = {record.partition: record for record in waiting if record.error_class}
        partition, offset = position_of(step.work)
        is_known = partition in failed and failed[partition].offset == offset
        if not is_known and (running_ms := now_ms - step.began_ms) >= self._stall_timeout_ms:
            failed[partition] = WaitingRecord(
                partition, offset, since_ms=wall_ms - running_ms, error_class="", stalls_partition=True
            )
        return tuple(failed.values())

    def identify(self, position: Position) -> tuple[str | None, Identity]:
        """Return the task id and the identity of the work that is waiting at a position.

        The task id is None unless the work at that position has failed.
        """
        failed = self._failed.get(position)
        step = self._step

        task_id = None if failed is None else failed.task_id
        if step is not None and position_of(step.work) == position:
            is_slow = self._now_ms() - step.began_ms >= self._stall_timeout_ms
            if is_slow or failed is None:
                return task_id, identity_of(step.work)
        return task_id, (position, None, None) if failed is None else identity_of(failed.work)

    def start_new_wait(self, position: Position) -> None:
        """Start a new wait at a position, so that earlier operator requests no longer apply to it."""
        self._watch.finish(*position, self._now_ms())
        self._watch.begin(*position, self._now_ms())

    def is_unfinished(self, position: Position) -> bool:
        return self._watch.is_unfinished(*position)

    def enter_step(self, task: StreamTask, call_work: Work | None = None, running_s: float = 0) -> None:
        """Called before a task's steps run, and periodically during a call.

        `running_s` is how long the call has been running.
        """
        now_ms = self._now_ms()
        self._step = _Step(task, call_work, now_ms - int(running_s * 1000), now_ms)

    def leave_step(self) -> None:
        self._step = None

    def begin(self, task: StreamTask, record: RawRecord) -> None:
        """Called with the record that a task is about to process."""
        if task.id not in self._first:
            self._first[task.id] = position_of(record)
            self._watch.begin(*position_of(record), self._now_ms())

    def hold(self, task: StreamTask) -> None:
        """Called when a task has nothing to commit and its next record is waiting for another task."""
        if self._first.pop(task.id, None):
            self._forget_others()

    def fail(self, task: StreamTask, failure: Failure) -> None:
        """Called from within a step that has failed, when its task must restart."""
        self._first.pop(task.id, None)
        work, error = failure
        position = position_of(work)
        now_ms = self._now_ms()
        expires_ms = now_ms + _EXPIRY_MS if is_replay(work) or isinstance(work, TimerCall) else None
        self._failed[position] = _Failed(task.id, work, expires_ms)

        self._forget_others()
        self._watch.begin(*position, now_ms if self._step is None else self._step.began_ms)
        self._watch.fail(*position, error)

    def abort(self, error: Exception) -> None:
        """Called when a transaction fails even though none of its steps did."""
        for position in self._first.values():
            self._watch.fail(*position, error)

    def commit(self, task: StreamTask, replayed: Iterable[RawRecord]) -> None:
        """Called when a transaction that includes work from `task` commits."""
        first = self._first.pop(task.id, None)
        if first is not None and first not in self._failed:
            self._finish(first)
        for position in (*map(position_of, replayed), *task.memo.passed):
            self._finish(position)

    def update(self, tasks: Collection[StreamTask], assigned: Container[str], held: Container[str]) -> None:
        """Forget records that have been committed or whose task has moved. Called between transactions.

        `tasks` are the running tasks. `assigned` holds the ids of all active tasks, and `held` the ids of
        those that are backing off.
        """
        offsets = {partition: offset for task in tasks for partition, offset in task.offsets.items()}
        for task_id, position in list(self._first.items()):
            if task_id not in assigned or _is_before(position, offsets):
                del self._first[task_id]

        for position, (task_id, _, expires_ms) in list(self._failed.items()):
            has_expired = task_id not in held and self._now_ms() > (expires_ms or inf)
            if task_id not in assigned or has_expired:
                del self._failed[position]
            elif expires_ms is None and _is_before(position, offsets):
                self._finish(position)

        self._forget_others()

        assert self._step is None, "no step runs between transactions"
        assert all(self.is_unfinished(position) for position in self._failed), (
            "every failure is visible to the health check"
        )
        assert all(failed.task_id in assigned for failed in self._failed.values()), (
            "only assigned tasks can be waiting"
        )

    def _finish(self, position: Position) -> None:
        self._failed.pop(position, None)
        self._watch.finish(*position, self._now_ms())

    def _forget_others(self) -> None:
        wanted = {*self._first.values(), *self._failed}
        self._watch.keep_only(lambda *position: position in wanted)

    def _now_ms(self) -> int:
        return int(self._now_s() * 1000)


def _is_before(position: Position, offsets: dict[TopicPartition, int]) -> bool:
    partition, offset = position
    return offset != NO_OFFSET and offset < offsets.get(partition, 0)
