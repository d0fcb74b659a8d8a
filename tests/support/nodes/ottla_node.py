"""Run an Ottla node as a separate process, from a server.properties file or just a directory."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from tests.support.oracle.ports import free_ports
from tests.support.paths import sources
from tests.support.waiting import wait_for_output

STARTED = "Kafka Server started"


@dataclass
class OttlaNode:
    """One node. Without a `properties` file it is a combined node that formats its directory."""

    directory: Path
    properties: Path | None = None
    overrides: Sequence[str] = ()
    port: int = 0
    environment: dict[str, str] = field(default_factory=dict)
    """Environment variables in addition to those of the test."""
    launcher: Sequence[str] = field(default=(), init=False)
    """A command that executes the node's command, such as `nsenter`."""
    process: "subprocess.Popen[bytes] | None" = field(default=None, init=False)
    _output_start: int = field(default=0, init=False)

    def __post_init__(self) -> None:
        self.directory.mkdir(parents=True, exist_ok=True)
        if not self.port:
            self.port, self.controller_port = free_ports(2)

    @property
    def bootstrap(self) -> str:
        return f"127.0.0.1:{self.port}"

    @property
    def output(self) -> Path:
        return self.directory / "ottla.out"

    @property
    def output_since_start(self) -> bytes:
        """The output since the last start."""
        return self.output.read_bytes()[self._output_start :]

    def command(self) -> list[str]:
        overrides = [argument for override in self.overrides for argument in ("--override", override)]
        start = [sys.executable, "-m", "ottla", "start"]
        if self.properties is not None:
            return [*start, str(self.properties), *overrides]
        return [*start, "--dir", str(self.directory / "data"), "--port", str(self.port), *overrides]

    def start(self, timeout_s: float = 30) -> None:
        """Start the node and wait until it has started."""
        self.launch()
        self.wait_until_started(timeout_s)

    def launch(self) -> None:
        """Start the process without waiting, as the node may need others to complete its start."""
        with self.output.open("ab") as output:
            self._output_start = output.tell()
            environment = {**os.environ, "PYTHONPATH": sources(), **self.environment}
            command = [*self.launcher, *self.command()]
            self.process = subprocess.Popen(command, stdout=output, stderr=output, env=environment)

    def wait_until_started(self, timeout_s: float = 30) -> None:
        assert self.process is not None, "the node was started"
        wait_for_output(self.process, self.output, STARTED, start=self._output_start, timeout_s=timeout_s)

    def stop(self, timeout_s: float = 30) -> None:
        self._end(signal.SIGTERM, timeout_s)

    def kill(self) -> None:
        self._end(signal.SIGKILL)

    def send(self, signal_number: signal.Signals) -> None:
        assert self.process is not None, "the node was started"
        self.process.send_signal(signal_number)

    def _end(self, signal_number: signal.Signals, timeout_s: float = 30) -> None:
        process, self.process = self.process, None
        if process is not None:
            process.send_signal(signal_number)
            process.wait(timeout_s)


def both_listeners(port: int, controller_port: int) -> list[str]:
    """Return overrides that set the ports of both listeners of a combined node."""
    return [
        f"listeners=PLAINTEXT://localhost:{port},CONTROLLER://127.0.0.1:{controller_port}",
        f"controller.quorum.bootstrap.servers=127.0.0.1:{controller_port}",
    ]


@contextmanager
def ottla_node(directory: Path, **options: Any) -> Iterator[OttlaNode]:
    """Start a node, and kill it at the end."""
    node = OttlaNode(directory, **options)
    try:
        node.start()
        yield node
    finally:
        node.kill()
