"""The interface of hosts, which run connector code, and the task loop that all hosts share."""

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

Its first argument is the `WorkerConfig`. If its second argument is a connector's properties, the secrets in
these properties are hidden in the log and in errors.
"""
_REPORT_S: Final = 1.0
_FIRST_REPORT_S: Final = 0.02


class Report(NamedTuple):
    """The periodic heartbeat of a task, with its progress."""

    progress: TaskProgress
    step_s: float
    """For how long the task has waited for `progress.step`."""
    traffic: Mapping[str, Traffic] = {}
    """The totals of the task's clients, by their kind."""


class Supervision(NamedTuple):
    """What connects a running task to its worker."""

    offsets: OffsetStorage
    on_report: Callable[[Report], None]
    stop: asyncio.Event
    on_start: Callable[[TaskProgress], None] = lambda _: None
    """Called with the progress that the task will update, before the connector is opened."""


class Host(Protocol):
    """Runs the code of connectors. Each failure becomes a ConnectError whose message is safe to show."""

    async def run_task(self, spec: TaskSpec, supervision: Supervision) -> None:
        """Run a task until it has stopped. Cancelling this call kills the task."""

    async def call(self, job: Job[Result], *arguments: Any) -> Result:
        """Return the result of a job. Cancelling this call kills the job."""

    def set_log_level(self, logger: str, level: int) -> None:
        """Change the level of a logger in all running and later tasks."""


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
    """Run a task and report its progress. Raises the error that has ended it."""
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
