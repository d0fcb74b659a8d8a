"""Run programs on Windows Python under Wine."""

import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from threading import Thread

from tests.support.paths import ROOT

INSIDE = Path(__file__).parent / "inside"
PYTHON = ROOT / "tools/wine/python"


@dataclass
class Wine:
    """Windows' Python with these environment variables. Its standard streams are always pipes."""

    variables: dict[str, str]

    def run(self, *arguments: str | Path, stdin: str = "") -> "subprocess.CompletedProcess[str]":
        return subprocess.run(
            [PYTHON, *arguments], input=stdin, capture_output=True, encoding="utf-8", env=self.variables
        )

    def output(self, *arguments: str | Path, stdin: str = "") -> str:
        """Run a program that must succeed, and return its standard output."""
        done = self.run(*arguments, stdin=stdin)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    @contextmanager
    def started(self, *arguments: str | Path, log: Path) -> Iterator["subprocess.Popen[bytes]"]:
        """Run a program during the block. Wine delivers SIGINT to the program as Ctrl-C."""
        with (
            log.open("wb", buffering=0) as file,
            subprocess.Popen(
                [PYTHON, *arguments],
                bufsize=0,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                env=self.variables,
            ) as process,
        ):
            copying = Thread(target=shutil.copyfileobj, args=(process.stdout, file))
            copying.start()
            try:
                yield process
            finally:
                process.kill()
                copying.join()
