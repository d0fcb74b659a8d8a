"""Runs each task and each job in a child process."""

import asyncio
import multiprocessing
import os
import signal
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from multiprocessing.process import BaseProcess
from typing import Any, Final, NamedTuple

from ottla.client.runtime.background import Background
from ottla.connect.api.errors import ConnectError, as_connect_error, explain
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.task_spec import TaskSpec
from ottla.connect.hosts.child import TOO_MUCH_MEMORY, ChildSpec, main
from ottla.connect.hosts.host import Job, Result, Supervision, run_task
from ottla.connect.hosts.pipe import Pipe

_EXIT_S: Final = 1.0
"""How long to wait for a process's exit code after it has closed its pipe."""


class _Child(NamedTuple):
    process: BaseProcess
    pipe: Pipe


class ProcessHost:
    """Forks child processes from a template that has imported the framework, but no connectors."""

    def __init__(self, config: WorkerConfig) -> None:
        self._config = config
        self._context = multiprocessing.get_context("forkserver")
        self._context.set_forkserver_preload(["ottla.connect.hosts.template"])
        self._log_levels: dict[str, int] = {}
        self._pipes: set[Pipe] = set()
        self._starting = asyncio.Lock()

    async def run_task(self, spec: TaskSpec, supervision: Supervision) -> None:
        context = f"[{spec.id.connector}|task-{spec.id.task}] "
        async with self._child(run_task, (spec,), context) as child:
            background = Background(lambda _: child.pipe.close())
            background.start(_forward_stop(supervision.stop, child.pipe))
            try:
                while True:
                    match await self._receive(child):
                        case ("report", report):
                            child.pipe.send("seen")
                            supervision.on_report(report)
                        case ("offsets", number, method, arguments):
                            call = getattr(supervision.offsets, method)(*arguments)
                            background.start(_respond(child.pipe, number, call))
                        case _:
                            return
            finally:
                await background.stop()

    async def call(self, job: Job[Result], *arguments: Any) -> Result:
        async with self._child(job, arguments, "") as child:
            result: Result = (await self._receive(child))[1]
            return result

    def set_log_level(self, logger: str, level: int) -> None:
        self._log_levels[logger] = level
        for pipe in self._pipes:
            pipe.send("level", logger, level)

    @asynccontextmanager
    async def _child(self, job: Job[Any], arguments: tuple[Any, ...], context: str) -> AsyncIterator[_Child]:
        spec = ChildSpec(self._config, job, arguments, context, dict(self._log_levels))
        try:
            ours, theirs = socket.socketpair()
        except OSError as error:
            raise _not_started(error) from None

        with ours:
            process = self._context.Process(target=main, args=(theirs, spec))
            await asyncio.shield(self._start(process, theirs))  # a child exits once its pipe is closed
            pipe = await Pipe.open(ours)
            self._pipes.add(pipe)
            try:
                yield _Child(process, pipe)
            finally:
                self._pipes.remove(pipe)
                pipe.close()
                await _kill(process)

    async def _start(self, process: BaseProcess, theirs: socket.socket) -> None:
        with theirs:
            async with self._starting:
                try:
                    # The first start blocks until the fork server has finished its imports.
                    await asyncio.to_thread(process.start)
                except (OSError, EOFError) as error:
                    raise _not_started(error) from None

    async def _receive(self, child: _Child) -> tuple[Any, ...]:
        """Return the child's next message.

        Raises ConnectError if the message reports a failure, or if the process has exited.
        """
        with as_connect_error():  # unpickling fails if only the child can import a needed module
            message = await child.pipe.receive()

        if message is not None and message[0] != "failure":
            return message
        if message is None:
            raise ConnectError(self._cause_of(await _exit_code(child.process)))
        raise ConnectError(message[1])

    def _cause_of(self, exit_code: int | None) -> str:
        if exit_code == TOO_MUCH_MEMORY:
            limit = self._config.task_memory_max_bytes
            return f"The process used more memory than task.memory.max.bytes={limit}."
        if exit_code is not None and exit_code < 0:
            return f"The process was killed by signal {-exit_code} ({signal.strsignal(-exit_code)})."
        return f"The process exited with code {exit_code}."


def _not_started(error: Exception) -> ConnectError:
    return ConnectError(f"A process can't be started: {explain(error)}.")


async def _forward_stop(stop: asyncio.Event, pipe: Pipe) -> None:
    await stop.wait()
    pipe.send("stop")


async def _respond(pipe: Pipe, number: int, call: Any) -> None:
    try:
        pipe.send("response", number, await call, None)
    except Exception as error:  # noqa: BLE001  # the connector's offsets and settings may cause any error
        pipe.send("response", number, None, explain(error))


async def _kill(process: BaseProcess) -> None:
    """Kill a process and its children, and wait for its exit, so that two runs of a task never overlap."""
    assert process.pid is not None, "the process must have been started"
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(process.pid, signal.SIGKILL)
    if process.exitcode is None:
        process.kill()  # in case it hasn't created its process group yet
    await _exit_code(process)


async def _exit_code(process: BaseProcess) -> int | None:
    loop = asyncio.get_running_loop()
    ended = asyncio.Event()
    if process.exitcode is None:
        loop.add_reader(process.sentinel, ended.set)
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(_EXIT_S):
                    await ended.wait()
        finally:
            loop.remove_reader(process.sentinel)
    return process.exitcode
