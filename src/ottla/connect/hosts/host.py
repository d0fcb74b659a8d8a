"""The interface for hosts, which run connector code, and the task loop that they all share."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from typing import Any, Final, NamedTuple, Protocol, TypeVar

from ottla.client.connecting.cluster import TRAFFIC
from ottla.connect.api.errors import ConnectError, explain
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.task_spec import TaskProgress, TaskSpec
from ottla.connect.tasks.runner import OffsetStorage, create_runner
from ottla.net.channel import Traffic

Result = TypeVar("Result")
Job = Callable[..., Awaitable[Result]]
"""A module-level function that runs connector code.

Its first argument is the `WorkerConfig`. If its second argument is a connector's properties, any secrets in
those properties are masked in logs and error messages.
"""
_REPORT_S: Final = 1.0
_FIRST_REPORT_S: Final = 0.02


class Report(NamedTuple):
    """A task's periodic heartbeat, which carries its progress."""

    progress: TaskProgress
    step_s: float
    """How long the task has been waiting for `progress.step`."""
    traffic: Mapping[str, Traffic] = {}
    """Network traffic totals for the task's clients, by client kind."""


class Supervision(NamedTuple):
    """The services and callbacks that connect a running task to its worker."""

    offsets: OffsetStorage
    on_report: Callable[[Report], None]
    stop: asyncio.Event
    on_start: Callable[[TaskProgress], None] = lambda _: None
    """Called before the connector is opened, with the progress object that the task will update."""


class Host(Protocol):
    """Runs connector code. Every failure is raised as a ConnectError that is safe to display."""

    async def run_task(self, spec: TaskSpec, supervision: Supervision) -> None:
        """Run a task until it stops. Cancelling this call kills the task."""

    async def call(self, job: Job[Result], *arguments: Any) -> Result:
        """Run a job and return its result. Cancelling this call kills the job."""

    def set_log_level(self, logger: str, level: int) -> None:
        """Change a logger's level in all current and future tasks."""


class InlineHost:
    """Runs connectors on the worker's event loop, without isolation. Only for simulations."""

    def __init__(self, config: WorkerConfig) -> None:
        self._config = config

    async def run_task(self, spec: TaskSpec, supervision: Supervision) -> None:
        await self.call(run_task, spec, supervision)

    async def call(self, job: Job[Result], *arguments: Any) -> Result:
        try:
            return await job(self._config, *arguments)
        except AssertionError:
            raise
        except Exception as error:
            raise ConnectError(explain(error)) from error

    def set_log_level(self, logger: str, level: int) -> None:
        """Do nothing, because inline tasks use the worker's loggers."""


async def run_task(config: WorkerConfig, spec: TaskSpec, supervision: Supervision) -> None:
    """Run a task and report its progress. If the task fails, its error propagates."""
    runner = create_runner(spec, config, supervision.offsets)
    supervision.on_start(runner.progress)

    def report() -> None:
        progress = runner.progress
        step_s = 0 if progress.step is None else asyncio.get_running_loop().time() - progress.step_since_s
        supervision.on_report(Report(replace(progress, topics=set(progress.topics)), step_s, TRAFFIC))
        progress.topics.clear()

    async def keep_reporting() -> None:
        pause_s = _FIRST_REPORT_S
        while True:
            await asyncio.sleep(pause_s)
            report()
            pause_s = _REPORT_S if runner.progress.is_started else min(_REPORT_S, 1.2 * pause_s)

    async def stop_on_request() -> None:
        await supervision.stop.wait()
        runner.stop()

    helpers = [asyncio.create_task(keep_reporting()), asyncio.create_task(stop_on_request())]
    try:
        await runner.run()
    finally:
        for helper in helpers:
            helper.cancel()
        report()
