"""The entry point for the child process that runs a single task or job."""

import asyncio
import logging
import os
import select
import signal
import socket
import sys
import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import count
from math import inf
from multiprocessing import parent_process
from traceback import format_tb
from typing import Any, Final, NamedTuple

from ottla.client.runtime.error_details import log_details
from ottla.connect.api.errors import ConnectError, explain
from ottla.connect.config.worker_config import DistributedConfig, WorkerConfig
from ottla.connect.core.source_offsets import Position, SourceOffset
from ottla.connect.core.task_spec import TaskSpec
from ottla.connect.hosts.garbage_collection import collect_periodically
from ottla.connect.hosts.host import Job, Report, Supervision, run_task
from ottla.connect.hosts.log_lines import log_to_stdout
from ottla.connect.hosts.pipe import Pipe
from ottla.connect.hosts.uncaught_errors import report_uncaught_errors
from ottla.connect.tasks.secrets import scrubber
from ottla.host.signals import dump_stacks_on_sigquit
from ottla.host.system_calls import peak_memory_bytes

TOO_MUCH_MEMORY: Final = 97
"""The exit code of a process that has exceeded `task.memory.max.bytes`."""
_WATCH_MS: Final = 250
_log = logging.getLogger("ottla.connect")


class ChildSpec(NamedTuple):
    """Describes the task or job that a child process should run."""

    config: WorkerConfig
    job: Job[Any]
    arguments: tuple[Any, ...]
    log_context: str
    log_levels: Mapping[str, int]

    @property
    def properties(self) -> Mapping[str, str]:
        """The connector's properties, if the job concerns a connector."""
        match self.arguments:
            case (TaskSpec() as spec, *_):
                return spec.properties
            case (Mapping() as properties, *_):
                return properties
        return {}


def main(end: socket.socket, spec: ChildSpec) -> None:
    """Run the job, send back its outcome, then wait for the worker to kill this process group."""
    # If a subprocess inherited the socket, the worker would not notice that this process has exited.
    end.set_inheritable(False)
    os.register_at_fork(after_in_child=end.close)
    os.setpgid(0, 0)  # Ctrl-C should only reach the worker, which stops its tasks cleanly

    dump_stacks_on_sigquit()
    log_to_stdout(spec.log_context)
    for logger, level in spec.log_levels.items():
        logging.getLogger(logger).setLevel(level)

    threading.Thread(target=_watch, args=(spec.config.task_memory_max_bytes,), daemon=True).start()
    asyncio.new_event_loop().run_until_complete(_serve(end, spec))


async def _serve(end: socket.socket, spec: ChildSpec) -> None:
    worker = _Worker(await Pipe.open(end), spec.config)
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, worker.stop.set)
    listening = asyncio.create_task(worker.listen())
    collecting = asyncio.create_task(collect_periodically())
    supervision = Supervision(worker, worker.report, worker.stop, on_start=report_uncaught_errors)

    try:
        worker.scrub = scrubber(spec.properties, spec.config)
        log_to_stdout(spec.log_context, worker.scrub)
        more = [supervision] if spec.job is run_task else []
        outcome = ("result", await spec.job(spec.config, *spec.arguments, *more))
    except BaseException as error:  # noqa: BLE001  # includes `sys.exit()` in a connector
        _log.debug("%s was raised at\n%s", type(error).__name__, "".join(format_tb(error.__traceback__)))
        log_details(error)
        outcome = ("failure", worker.scrub(explain(error)))

    collecting.cancel()
    with suppress(OSError, ValueError):
        sys.stdout.flush()
    worker.pipe.send(*outcome)
    await listening


class _Worker:
    """The child's proxy for its worker. Implements `OffsetStorage`."""

    def __init__(self, pipe: Pipe, config: WorkerConfig) -> None:
        self.pipe = pipe
        self.stop = asyncio.Event()
        self._unseen = 0
        """The number of unacknowledged reports. One report is sent per second."""
        self._unseen_max = config.session_timeout_ms / 1000 if isinstance(config, DistributedConfig) else inf
        self.scrub: Callable[[str], str] = str
        """Masks the connector's secrets in a string.

        The masking happens in the child, because only the child knows the values of the config provider
        variables.
        """
        self._numbers = count()
        self._waiting: dict[int, asyncio.Future[tuple[Any, str | None]]] = {}

    def report(self, report: Report) -> None:
        """Send a report to the worker.

        If the worker has frozen, exit afterwards, because the group will start this task elsewhere.
        """
        progress = report.progress
        progress = replace(
            progress,
            last_error=progress.last_error and self.scrub(progress.last_error),
            connector_warning=progress.connector_warning and self.scrub(progress.connector_warning),
            thread_warning=progress.thread_warning and self.scrub(progress.thread_warning),
            waiting_reason=progress.waiting_reason and self.scrub(progress.waiting_reason),
        )
        self.pipe.send("report", report._replace(progress=progress))

        self._unseen += report.progress.is_started
        if self._unseen > self._unseen_max:
            _log.error("The worker is not responding, so the task is exiting.")
            _end_process_group()

    async def load(self) -> list[SourceOffset]:
        return list(await self._ask("load"))

    async def store(self, offsets: Sequence[SourceOffset]) -> None:
        await self._ask("store", list(offsets))

    async def load_mark(self, topic: str) -> Position | None:
        mark: Position | None = await self._ask("load_mark", topic)
        return mark

    async def store_mark(self, topic: str, mark: Position) -> None:
        await self._ask("store_mark", topic, mark)

    async def listen(self) -> None:
        while (message := await self.pipe.receive()) is not None:
            match message:
                case ("seen",):
                    self._unseen = 0
                case ("stop",):
                    self.stop.set()
                case ("level", logger, level):
                    logging.getLogger(logger).setLevel(level)
                case ("response", number, result, failure) if not self._waiting[number].done():
                    self._waiting.pop(number).set_result((result, failure))
                case ("response", number, _, _):
                    del self._waiting[number]
        _end_process_group()

    async def _ask(self, method: str, *arguments: object) -> Any:
        number = next(self._numbers)
        response = self._waiting[number] = asyncio.get_running_loop().create_future()
        self.pipe.send("offsets", number, method, arguments)
        result, failure = await response
        if failure is not None:
            raise ConnectError(failure)
        return result


def _watch(memory_max_bytes: int) -> None:
    """Exit if memory use exceeds the limit or the worker dies, even if the event loop is blocked."""
    worker = parent_process()
    assert worker is not None, "this process must be a child of the worker"

    end_of_worker = select.poll()
    end_of_worker.register(worker.sentinel, select.POLLIN)
    while not end_of_worker.poll(_WATCH_MS):
        if peak_memory_bytes() > memory_max_bytes:
            os._exit(TOO_MUCH_MEMORY)
    _end_process_group()


def _end_process_group() -> None:
    os.killpg(0, signal.SIGKILL)
