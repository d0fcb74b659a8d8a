"""A node that logs each callback that blocks its event loop.

As a program, this module runs `ottla` with asyncio's event loop, whose callbacks can be measured. It measures
the CPU time of the thread, which does not depend on other processes.
"""

import asyncio
import os
import re
import sys
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from types import MappingProxyType

from tests.support.paths import ROOT
from tests.system.e2e.ottla_node import OttlaNode
from tests.system.fuzz.listeners import (
    BROKER,
    CONTROLLER,
    choose_ports,
    listener_environment,
    listener_settings,
)

CALLBACK_MS_MAX = 50
_SLOW = "A callback blocked the event loop for"
FAULT = re.compile(f"Traceback|Unexpected (?!Kafka request)|Unhandled| FATAL |{_SLOW}")


class WatchedNode(OttlaNode):
    """A combined node whose log is checked for errors."""

    read_to: int = 0
    ports: Mapping[str, int] = MappingProxyType({})
    """Ports by listener."""

    def command(self) -> list[str]:
        python, _, _, *rest = super().command()
        return [python, "-m", __name__, *rest]

    def new_output(self) -> str:
        """Return the log output since the last call."""
        if self.output.stat().st_size == self.read_to:
            return ""
        with self.output.open("rb") as output:
            output.seek(self.read_to)
            text = output.read()
        self.read_to += len(text)
        return text.decode(errors="replace")

    def faults(self) -> str:
        """Return the log output since the last call if it contains an error, otherwise an empty string."""
        text = self.new_output()
        return text if FAULT.search(text) else ""

    def memory_mib(self, which: str = "VmRSS") -> float:
        """Return the resident memory, or with `VmHWM` its peak."""
        assert self.process is not None, "the node is running"
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        found = re.search(rf"{which}:\s+(\d+) kB", status)
        assert found is not None, "Linux reports the memory of each process"
        return int(found[1]) / 1024


@contextmanager
def watched_node(directory: Path, planted: str = "") -> Iterator[WatchedNode]:
    """Start a node, optionally with a bug of `planted_bugs`, and kill it at the end."""
    ports = choose_ports()
    settings = {
        **listener_settings(ports, directory),
        "offsets.topic.num.partitions": "3",
        "transaction.state.log.num.partitions": "3",
        "group.initial.rebalance.delay.ms": "0",
        "log.retention.ms": "-1",
        "metadata.max.idle.interval.ms": "0",
    }
    overrides = [f"{name}={value}" for name, value in settings.items()]
    environment = {"PYTHONPATH": f"{ROOT / 'src'}:{ROOT}", "PLANTED_BUG": planted}
    environment |= listener_environment(directory)
    node = WatchedNode(directory, port=ports[BROKER], overrides=overrides, environment=environment)
    node.ports, node.controller_port = ports, ports[CONTROLLER]
    try:
        node.start()
        yield node
    finally:
        node.kill()


def _time_callbacks() -> None:
    run = asyncio.Handle._run

    def timed(handle: asyncio.Handle) -> None:
        before = time.thread_time_ns()
        run(handle)
        took_ms = (time.thread_time_ns() - before) // 1_000_000
        if took_ms > CALLBACK_MS_MAX:
            sys.stdout.write(f"{_SLOW} {took_ms} ms: {handle}\n")
            sys.stdout.flush()

    asyncio.Handle._run = timed  # type: ignore[method-assign,assignment]


if __name__ == "__main__":
    from ottla.cli.main import main

    sys.modules["uvloop"] = None  # type: ignore[assignment]  # its callbacks can't be timed
    _time_callbacks()
    if bug := os.environ.get("PLANTED_BUG"):
        from tests.system.fuzz.planted_bugs import plant

        plant(bug)
    main()
