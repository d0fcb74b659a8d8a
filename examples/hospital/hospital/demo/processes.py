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

_STOP_S: Final = 10
_PR_SET_PDEATHSIG: Final = 1


class Program(NamedTuple):
    """The arguments of `python -m`, and the variables of the environment."""

    arguments: Sequence[str]
    variables: Mapping[str, str] = {}


class Processes:
    """A supervisor.

    Each process keeps its data in `directory/NAME`, and logs to `directory/logs/NAME.log`.
    """

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.programs: dict[str, Program] = {}
        """All programs that were ever started, by name."""
        self.running: dict[str, asyncio.subprocess.Process] = {}
        self._keepers: dict[str, asyncio.Task[None]] = {}

    def start(self, name: str, program: Program | None = None) -> None:
        """Keep a program running. Default: the one that had this name before."""
        self.programs[name] = program or self.programs[name]
        if name not in self._keepers:
            self._keepers[name] = asyncio.create_task(self._keep(name))

    async def stop(self, *names: str, how: signal.Signals = signal.SIGTERM) -> None:
        """Stop programs at the same moment. Kill the programs that take too long."""
        keepers = [self._keepers.pop(name) for name in names if name in self._keepers]
        stopping = [self.running.pop(name) for name in names if name in self.running]
        for keeper in keepers:
            keeper.cancel()
        for signum in (how, signal.SIGKILL):
            for process in stopping:
                with suppress(ProcessLookupError):
                    (os.killpg if signum == signal.SIGKILL else os.kill)(process.pid, signum)
            with suppress(TimeoutError):
                await asyncio.wait_for(asyncio.gather(*(process.wait() for process in stopping)), _STOP_S)

    async def run(self, name: str, program: Program) -> bool:
        """Run a program to its end, and return whether it has succeeded."""
        return await (await self._spawn(name, program)).wait() == 0

    def log(self, name: str) -> Path:
        return self.directory / "logs" / f"{name}.log"

    async def _keep(self, name: str) -> None:
        for restarts in count():
            self.running[name] = await self._spawn(name, self.programs[name])
            await self.running[name].wait()
            del self.running[name]
            if not restarts:
                with suppress(OSError):  # the terminal may be gone
                    print(f"{name} has exited, and is restarted. See {self.log(name)}", file=sys.stderr)
            await asyncio.sleep(2)

    async def _spawn(self, name: str, program: Program) -> asyncio.subprocess.Process:
        for folder in (name, "logs"):
            (self.directory / folder).mkdir(exist_ok=True)
        logins = ("KAFKA_", "OTTLA_COMMAND_CONFIG")  # each program has its own
        inherited = {key: value for key, value in os.environ.items() if not key.startswith(logins)}
        with self.log(name).open("ab") as log:
            return await asyncio.create_subprocess_exec(
                *(sys.executable, "-m", *program.arguments),
                cwd=self.directory / name,
                env={**inherited, "PYTHONPATH": os.pathsep.join(sys.path), **program.variables},
                stdin=asyncio.subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,  # Ctrl-C reaches only us, and we stop them in order
                preexec_fn=_end_with_parent,
            )


def _end_with_parent() -> None:
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
