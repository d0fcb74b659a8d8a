"""Runs the tasks assigned to this worker, and restarts any that fail."""

import asyncio
import logging
from collections.abc import Callable, Mapping
from functools import partial

from ottla.client.core.health import Health, WaitingRecord
from ottla.client.runtime.background import Background
from ottla.connect.api.errors import ConnectError
from ottla.connect.core.config_state import TargetState
from ottla.connect.core.status_state import ACTIVITY, ReportedStatus, State
from ottla.connect.core.task_spec import TaskId, TaskProgress, TaskSpec
from ottla.connect.herder.changes import now_ms
from ottla.connect.herder.worker_state import WorkerState
from ottla.connect.hosts.host import Report, Supervision
from ottla.connect.tasks.runner import OffsetStorage
from ottla.connect.tasks.sink.writer import Postponed
from ottla.net.channel import Traffic

_CHECK_S = 1.0
_START_MS = 5_000
"""If a task takes longer than this to start, its status reports the slow start."""
_log = logging.getLogger("ottla.connect")


class SupervisedTask:
    """Runs one task on this worker, and keeps track of it across restarts."""

    def __init__(
        self, task: TaskId, worker: WorkerState, offsets: Callable[[TaskSpec], OffsetStorage]
    ) -> None:
        self._id = task
        self._worker = worker
        self._offsets = offsets
        self.status: ReportedStatus | None = None
        """The task's latest status, or None if there is nothing to report yet."""
        self.progress = TaskProgress()
        self.new_topics: set[str] = set()
        """Topics that the task has used but that aren't recorded in the status log yet."""
        self.last_failure: str | None = None
        self.traffic: Mapping[str, Traffic] = {}
        self.is_running = False
        self._has_failed = False
        self._restarts = 0
        self._started_ms = 0
        self._reported_ms = 0
        self._step_s = 0.0

    @property
    def is_failing(self) -> bool:
        """Whether the task has failed, and hasn't yet run for long since its automatic restart."""
        return self._has_failed and not (self.is_running and self._has_run_long)

    @property
    def waiting_records(self) -> tuple[WaitingRecord, ...]:
        return self.progress.waiting_records if self.is_running else ()

    @property
    def stall(self) -> str | None:
        """A description of the task's stall, or None if the task isn't stalled.

        A task is stalled once it has made no progress for `task.stuck.timeout.ms`.
        """
        if not self.is_running:
            return None

        timeout_ms = self._worker.config.task_stuck_timeout_ms
        stuck = f"The task has been stuck for more than {timeout_ms / 1000:g} s"
        if now_ms() - self._reported_ms > timeout_ms + _CHECK_S * 1000:
            return (
                f"{stuck}: its event loop is blocked. Call blocking code in a plain method, without `async`."
            )

        if not (health := Health.of_reader(self.waiting_records)):
            is_postponed = any(record.error_class == Postponed.__name__ for record in self.waiting_records)
            cause = self.progress.last_error if is_postponed else self.progress.waiting_reason
            return f"The task is stalled: {health.reason} {cause or ''}".rstrip()
        if self._step_s * 1000 > timeout_ms:
            return self.progress.describe_wait(f"{stuck}: it is waiting for {self.progress.step}.")
        return None

    @property
    def _has_run_long(self) -> bool:
        return now_ms() - self._started_ms > self._worker.config.task_restart_backoff_max_ms

    @property
    def must_stay(self) -> bool:
        """Whether the task must keep running even when unassigned, because stopping would lose records.

        A source that can't re-read its records keeps running until the worker is back in its group and Kafka
        has acknowledged those records.
        """
        if not self.is_running or not self.progress.needs_drain or self._worker.is_shutting_down:
            return False
        return self._worker.plan is None or self.progress.has_backlog

    def restart(self) -> None:
        self._restarts += 1
        self._set(State.RESTARTING)
        self._worker.changes.notify()

    async def supervise(self) -> None:
        """Run the task whenever it should be running. Return once it is unassigned and has stopped."""
        while self._id in self._worker.assigned:
            if not self._is_ready():
                await self._worker.changes.until(self._is_ready)
            elif (spec := self._wanted()) is not None:
                await self._run_until_changed(spec)
                self._has_failed = False
            else:
                self._set(State.PAUSED if self._is_paused() else State.UNASSIGNED)
                await self._worker.changes.until(self._is_no_longer_idle(self._is_paused()))

    def _is_ready(self) -> bool:
        return self._id not in self._worker.assigned or self._worker.has_searched([self._id.connector])

    def _is_paused(self) -> bool:
        return self._worker.configs.target(self._id.connector) is not TargetState.STARTED

    def _is_no_longer_idle(self, was_paused: bool) -> Callable[[], bool]:
        restarts = self._restarts
        return lambda: (
            self._id not in self._worker.assigned
            or self._wanted() is not None
            or (self._is_paused(), self._restarts) != (was_paused, restarts)
        )

    def _wanted(self) -> TaskSpec | None:
        worker = self._worker
        if not (self._id in worker.assigned or self.must_stay) or self._is_paused():
            return None
        if worker.config.is_exactly_once and worker.needs_fencing(self._id.connector):
            return None
        return worker.configs.spec(self._id)

    async def _run_until_changed(self, spec: TaskSpec) -> None:
        restarts = self._restarts
        failures = 0

        def is_outdated() -> bool:
            return self._restarts != restarts or self._wanted() != spec

        while not is_outdated():
            self._started_ms = now_ms()
            if (failure := await self._run_once(spec, is_outdated)) is None:
                return

            self._has_failed = True
            failures = 1 if self._has_run_long else failures + 1
            pause_s = self._worker.backoff_s(failures)
            again = "" if pause_s is None else f" and will restart in {pause_s:.0f} s"
            _log.error("Task %s failed%s: %s", self._id, again, failure)
            self.last_failure = failure
            self._set(State.FAILED, failure)
            await self._worker.changes.until(is_outdated, pause_s)

    async def _run_once(self, spec: TaskSpec, is_outdated: Callable[[], bool]) -> str | None:
        """Run the task once.

        Returns why the task failed, or None if it was stopped because it was outdated.
        """
        _log.info("Starting task %s", self._id)
        changes = self._worker.changes
        stop = asyncio.Event()
        self.progress = TaskProgress()
        self.is_running = True
        self._reported_ms = now_ms()
        self._step_s = 0

        supervision = Supervision(self._offsets(spec), self._on_report, stop)
        started = spec._replace(follows_failure=self._has_failed)
        run = asyncio.create_task(self._worker.host.run_task(started, supervision))
        run.add_done_callback(lambda _: changes.notify())

        try:
            while not await changes.until(lambda: run.done() or is_outdated(), _CHECK_S):
                self._update_status()
            if not run.done():
                await self._stop(run, stop)
                return None
            return _failure_of(run) or "The task exited unexpectedly."
        finally:
            run.cancel()
            await asyncio.wait([run])
            self.is_running = False
            self.traffic = {}
            self.progress.lag = None  # nothing measures it until the task runs again
            changes.notify()

    async def _stop(self, run: "asyncio.Task[None]", stop: asyncio.Event) -> None:
        _log.info("Stopping task %s", self._id)
        stop.set()
        timeout_ms = self._worker.config.task_shutdown_graceful_timeout_ms
        if not (await asyncio.wait([run], timeout=timeout_ms / 1000))[0]:
            _log.error("Graceful stop of task %s failed. Killing it after %d ms.", self._id, timeout_ms)
        elif (failure := _failure_of(run)) is not None:
            _log.warning("Task %s failed while stopping: %s", self._id, failure)

    def _on_report(self, report: Report) -> None:
        self.traffic = report.traffic
        had_started = self.progress.is_started
        self.progress = report.progress
        self._step_s = report.step_s
        self._reported_ms = now_ms()

        stored_topics = self._worker.statuses.topics.get(self._id.connector, set())
        if self._worker.config.topic_tracking_enable and not report.progress.topics <= stored_topics:
            self.new_topics |= report.progress.topics - stored_topics
            self._worker.changes.notify()
        if report.progress.is_started and not had_started:
            self._update_status()

    def _update_status(self) -> None:
        """Recompute the task's status from its latest progress report.

        A stalled task stays RUNNING, with the reason in its trace, because Kafka's tools wouldn't recognize a
        new state.
        """
        trace = " ".join(filter(None, (self.stall, self.progress.warning))) or None
        if trace and (self.status is None or not (self.status.trace or "").startswith(trace)):
            _log.warning("Task %s: %s", self._id, trace)

        if trace is None and self.waiting_records:
            trace = (
                f"Other keys are still being processed, but {self.waiting_records[0]} "
                f"{self.progress.waiting_reason or ''}"
            )
            trace = trace.rstrip()
        if trace is None and self.progress.is_started and self.progress.outage:
            trace = self.progress.describe_wait(
                f"The task is waiting for {self.progress.outage} and will retry."
            )
        if self.progress.activity:
            trace = f"{trace or ''}\n{ACTIVITY}{self.progress.activity}".lstrip()

        if trace or self.progress.is_started:
            self._set(State.RUNNING, trace)
        elif now_ms() - self._started_ms > _START_MS:
            self._show_slow_start()

    def _show_slow_start(self) -> None:
        state = State.UNASSIGNED if self.status is None else self.status.state
        if state is not State.FAILED:
            step = f": it is waiting for {self.progress.step}" if self.progress.step else ""
            shown = state if state is State.RESTARTING else State.UNASSIGNED
            self._set(shown, self.progress.describe_wait(f"The task has not started yet{step}."))

    def _set(self, state: State, trace: str | None = None) -> None:
        if (status := self._worker.status(self._id.connector, state, trace)) != self.status:
            self.status = status
            self._worker.changes.notify()


class Supervisor:
    """Starts a `SupervisedTask` for each task that is assigned to this worker."""

    def __init__(
        self, worker: WorkerState, offsets: Callable[[TaskSpec], OffsetStorage], background: Background
    ) -> None:
        self._worker = worker
        self._offsets = offsets
        self._background = background
        self.tasks: dict[TaskId, SupervisedTask] = {}
        """The tasks that are assigned to this worker or are still shutting down."""

    async def run(self) -> None:
        worker = self._worker
        while True:
            await worker.changes.until(lambda: any(task not in self.tasks for task in worker.assigned))
            for task in worker.assigned:
                if task not in self.tasks:
                    self.tasks[task] = SupervisedTask(task, worker, self._offsets)
                    supervising = self._background.start(self.tasks[task].supervise())
                    supervising.add_done_callback(partial(self._remove, task))

    def _remove(self, task: TaskId, _: object) -> None:
        del self.tasks[task]
        self._worker.changes.notify()


def _failure_of(run: "asyncio.Task[None]") -> str | None:
    try:
        run.result()
    except ConnectError as error:
        return str(error)
    return None
