"""Run a schema registry in a separate process."""

import os
import subprocess
import sys
from pathlib import Path
from typing import Self

from tests.support.oracle.ports import free_ports
from tests.support.paths import sources
from tests.support.waiting import wait_for_output


class RegistryProcess:
    """The end of a `with` block kills it."""

    def __init__(self, directory: Path, bootstrap: str, *overrides: str) -> None:
        (self.port,) = free_ports(1)
        self.url, self.output = f"http://127.0.0.1:{self.port}", directory / f"registry-{self.port}.out"
        given = (f"listeners={self.url}", f"kafkastore.bootstrap.servers={bootstrap}", *overrides)
        self._command = [sys.executable, "-m", "ottla", "registry", *(f"--override={each}" for each in given)]

    def start(self) -> Self:
        with self.output.open("wb") as output:
            environment = {**os.environ, "PYTHONPATH": sources()}
            self.process = subprocess.Popen(self._command, stdout=output, stderr=output, env=environment)
        wait_for_output(self.process, self.output, "is ready", timeout_s=120)
        return self

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def cpu_s(self) -> float:
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(self, *error: object) -> None:
        self.kill()
