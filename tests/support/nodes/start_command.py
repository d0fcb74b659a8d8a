"""Run `ottla start` in a separate process."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_for_output

STARTED = "Kafka Server started"


def environment(**more: str) -> dict[str, str]:
    return {**os.environ, "PYTHONPATH": str(ROOT / "src"), **more}


@contextmanager
def started(
    arguments: Sequence[str], directory: Path, *, until: str = STARTED, command: str = "start", **more: str
) -> Iterator["subprocess.Popen[str]"]:
    """Start a node and wait until its output in `directory`/out contains `until`. Kills it at the end."""
    output = directory / "out"
    with output.open("w") as file:
        process = subprocess.Popen(
            [sys.executable, "-m", "ottla", command, *arguments],
            stdout=file,
            stderr=subprocess.STDOUT,
            text=True,
            cwd=directory,
            env=environment(**more),
        )
    try:
        wait_for_output(process, output, until)
        yield process
    finally:
        process.kill()
        process.wait()


def refused(arguments: Sequence[str], directory: Path, *, command: str = "start", **more: str) -> str:
    """Run a node that fails to start and return its error, which must be one line."""
    completed = subprocess.run(
        [sys.executable, "-m", "ottla", command, *arguments],
        capture_output=True,
        text=True,
        cwd=directory,
        env=environment(**more),
        timeout=60,
    )
    assert completed.returncode == 1, completed.stdout + completed.stderr
    assert "Traceback" not in completed.stderr
    lines = completed.stderr.splitlines()
    assert len(lines) == 1, completed.stderr
    return lines[0]


def stop(process: "subprocess.Popen[str]", signal_number: signal.Signals = signal.SIGTERM) -> int:
    process.send_signal(signal_number)
    return process.wait(60)


def properties(directory: Path, **changes: str) -> Path:
    """Write the properties file of a single node. Its data directory, `directory`/logs, is not formatted."""
    port, controller_port = free_ports(2)
    values = {
        "process.roles": "broker,controller",
        "node.id": "1",
        "listeners": f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port}",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{controller_port}",
        "log.dirs": str(directory / "logs"),
    }
    values |= {key.replace("_", "."): value for key, value in changes.items()}
    path = directory / "server.properties"
    path.write_text("".join(f"{key}={value}\n" for key, value in values.items()))
    return path
