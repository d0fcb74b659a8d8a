"""Starts programs, and restarts them when they exit, like a small systemd."""

import asyncio
import ctypes
import os
import signal
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import Final, NamedTuple

_STOP_TIMEOUT_S: Final = 10
_PR_SET_PDEATHSIG: Final = 1


class Program(NamedTuple):
    """The arguments to pass to `python -m`, and the environment variables to set."""

    arguments: Sequence[str]
    variables: Mapping[str, str] = {}


class Processes:
    """A process supervisor.

    Each process keeps its data in `directory/NAME`, and logs to `directory/logs/NAME.log`.
    """

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.programs: dict[str, Program] = {}
        """Every program that has been started so far, by name."""
        self.running: dict[str, asyncio.subprocess.Process] = {}
        self._supervisors: dict[str, asyncio.Task[None]] = {}

    def start(self, name: str, program: Program | None = None) -> None:
        """Start a program and keep it running. Omit `program` to reuse the last one with this name."""
        self.programs[name] = program or self.programs[name]
        if name not in self._supervisors:
            self._supervisors[name] = asyncio.create_task(self._supervise(name))

    async def stop(self, *names: str, how: signal.Signals = signal.SIGTERM) -> None:
        """Stop several programs at once, and kill any that take too long to exit."""
        supervisors = [self._supervisors.pop(name) for name in names if name in self._supervisors]
        stopping = [self.running.pop(name) for name in names if name in self.running]
        for supervisor in supervisors:
            supervisor.cancel()

        for signum in (how, signal.SIGKILL):
            for process in stopping:
                with suppress(ProcessLookupError):
                    (os.killpg if signum == signal.SIGKILL else os.kill)(process.pid, signum)
            with suppress(TimeoutError):
                await asyncio.wait_for(
                    asyncio.gather(*(process.wait() for process in stopping)), _STOP_TIMEOUT_S
                )

    async def run(self, name: str, program: Program) -> bool:
        """Run a program to completion, and return whether it succeeded."""
        return await (await self._spawn(name, program)).wait() == 0

    def log(self, name: str) -> Path:
        return self.directory / "logs" / f"{name}.log"

    async def _supervise(self, name: str) -> None:
        for restarts in count():
            self.running[name] = await self._spawn(name, self.programs[name])
            await self.running[name].wait()
            del self.running[name]

            if not restarts:
                with suppress(OSError):  # the terminal may have been closed
                    print(f"{name} has exited, and is restarted. See {self.log(name)}", file=sys.stderr)
            await asyncio.sleep(2)

    async def _spawn(self, name: str, program: Program) -> asyncio.subprocess.Process:
        for folder in (name, "logs"):
            (self.directory / folder).mkdir(exist_ok=True)

        # Don't pass these variables on, because each program has its own credentials.
        logins = ("KAFKA_", "OTTLA_COMMAND_CONFIG")
        inherited = {key: value for key, value in os.environ.items() if not key.startswith(logins)}
        with self.log(name).open("ab") as log:
            return await asyncio.create_subprocess_exec(
                *(sys.executable, "-m", *program.arguments),
                cwd=self.directory / name,
                env={**inherited, "PYTHONPATH": os.pathsep.join(sys.path), **program.variables},
                stdin=asyncio.subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,  # shield the children from Ctrl-C, so that we can stop them in order
                preexec_fn=_die_with_parent,
            )


def _die_with_parent() -> None:
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
