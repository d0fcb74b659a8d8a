"""A node that logs each callback that blocks its event loop.

As a program, this module runs `ottla` with asyncio's event loop, whose callbacks can be measured. It measures
the CPU time of the thread, which does not depend on other processes.
"""

import asyncio
import os
import sys
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from tests.support.paths import ROOT
from tests.system.fuzz.listeners import (
    BROKER,
    CONTROLLER,
    choose_ports,
    listener_environment,
    listener_settings,
)
from tests.system.fuzz.observed_node import FAULT, RESOURCE_SETTINGS, ObservedNode

CALLBACK_MS_MAX = 50
_SLOW = "A callback blocked the event loop for"


class WatchedNode(ObservedNode):
    """A combined node whose log is checked for errors."""

    def command(self) -> list[str]:
        python, _, _, *rest = super().command()
        return [python, "-m", __name__, *rest]

    def faults(self) -> str:
        """Return the log output since the last call if it contains an error, otherwise an empty string."""
        text = self.new_output()
        return text if FAULT.search(text) or _SLOW in text else ""


@contextmanager
def watched_node(
    directory: Path, planted: str = "", *, changed: Mapping[str, str] | None = None
) -> Iterator[WatchedNode]:
    """Start a node, optionally with a bug of `planted_bugs`, and kill it at the end."""
    ports = choose_ports()
    settings = {
        **listener_settings(ports, directory),
        **RESOURCE_SETTINGS,
        "metadata.max.idle.interval.ms": "0",
        **(changed or {}),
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
    from ottla.server.node.roles import preloading

    sys.modules["uvloop"] = None  # type: ignore[assignment]  # its callbacks can't be timed
    # The fuzzer registers other nodes. So import the modules during the start, as a node of a cluster does.
    preloading._has_other_node = lambda image, node_id: True
    _time_callbacks()
    if bug := os.environ.get("PLANTED_BUG"):
        from tests.system.fuzz.planted_bugs import plant

        plant(bug)
    main()
