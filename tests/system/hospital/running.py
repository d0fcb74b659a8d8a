"""Run the hospital demo from examples/ in processes, as `make hospital` does."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from tests.support.http_calls import call
from tests.support.oracle.ports import consecutive_free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_for_output, wait_until

EXAMPLE = ROOT / "examples/hospital"
ENVIRONMENT = {**os.environ, "PYTHONPATH": os.pathsep.join(map(str, (ROOT / "src", EXAMPLE)))}
_PORTS = 24


class Hospital:
    def __init__(self, directory: Path) -> None:
        self.directory, self.output = directory / "hospital", directory / "output"
        self.ports = consecutive_free_ports(_PORTS)
        self.board, self.console, self.admissions, self.panel = (
            f"http://localhost:{port}" for port in self.ports[:4]
        )
        self._command = [
            sys.executable,
            "-m",
            "hospital",
            f"--dir={self.directory}",
            f"--port={self.ports[0]}",
        ]

    def start(self, *options: str) -> None:
        with self.output.open("wb") as output:
            self.process = subprocess.Popen(
                [*self._command, *options], stdout=output, stderr=output, env=ENVIRONMENT
            )
        wait_for_output(self.process, self.output, "Ctrl-C", timeout_s=400)

    def stop(self) -> int:
        self.process.send_signal(signal.SIGINT)
        return self.process.wait(120)

    def run(self, command: str) -> str:
        return subprocess.check_output(
            [*self._command, command], env=ENVIRONMENT, stderr=subprocess.STDOUT, text=True
        )

    def state(self) -> dict[str, Any]:
        return dict(call(f"{self.panel}/state").body)

    def beds(self) -> list[dict[str, Any]]:
        with suppress(OSError):
            return list(call(f"{self.board}/state").body["beds"])
        return []

    def wait_until_whole(self) -> None:
        """Wait until no fault is under way, and all services have served a patient who arrives later."""
        self._wait(lambda: not any(each["is_running"] for each in self.state()["faults"].values()))
        self._wait(lambda: self.state()["check"]["state"] == "green")
        known = {each["id"] for each in call(f"{self.admissions}/admissions").body}
        self._wait(lambda: any(bed["admission"] not in known and is_served(bed) for bed in self.beds()))
        self._wait(lambda: self.state()["check"]["state"] == "green")

    def _wait(self, holds: Any) -> None:
        wait_until(holds, timeout_s=300, interval_s=0.5, details=lambda: (self.state(), self.beds()))


def is_served(bed: dict[str, Any]) -> bool:
    return bool(bed["pulses"]) and {each["kind"] for each in bed["timeline"]} >= {
        "billing",
        "laboratory",
        "pharmacy",
    }


@contextmanager
def running_hospital(directory: Path, *options: str) -> Iterator[Hospital]:
    hospital = Hospital(directory)
    try:
        hospital.start(*options)
        yield hospital
    finally:
        hospital.process.kill()  # its programs end with it
        hospital.process.wait()
