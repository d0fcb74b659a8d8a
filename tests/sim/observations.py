"""Prints everything that can be observed in a simulation: `python -m tests.sim.observations WORLD SEED`.

A simulation can pass in two forms of the code and still behave differently, so `test_compiled_traces.py`
compares this output. A trace covers the network and the disks. The log and the request metrics show the
differences that never leave a node.
"""

import json
import logging
import sys
from collections.abc import Iterator
from typing import Any, NamedTuple

from ottla.server.node.node import Node
from ottla.sim import machine
from ottla.sim.world import SimWorld
from tests.sim.command import collect_garbage_rarely
from tests.sim.planted.planting import instead
from tests.sim.scenarios.worlds import Run

_NODE_LOGGERS = ("kafka", "org.apache.kafka", "ottla.server", "state.change")


class Observations(NamedTuple):
    """What one simulation did."""

    trace: str
    log: list[str]
    requests: list[str]
    """The metrics of each kind of request, for every node that was started."""


class _Lines(logging.Handler):
    def __init__(self) -> None:
        super().__init__()
        self.lines: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        if record.name.startswith(_NODE_LOGGERS):
            error = f" {record.exc_info[1]!r}" if record.exc_info else ""
            self.lines.append(f"{record.levelname} {record.name} {record.getMessage()}{error}")


def observe(run: Run) -> Observations:
    """Run a simulation. Raises Violation."""
    nodes: list[Node] = []
    requests: list[str] = []
    log = _Lines()
    close = SimWorld.close

    def new_node(*arguments: Any) -> Node:
        nodes.append(Node(*arguments))
        return nodes[-1]

    def close_unobserved(world: SimWorld) -> None:
        """Like the trace, leave out the cancellation of the remaining tasks, whose order varies."""
        requests.extend(line for node in nodes for line in _request_metrics(node))
        nodes.clear()
        count = len(log.lines)
        close(world)
        del log.lines[count:]

    logging.basicConfig(level=logging.INFO, handlers=[log], force=True)
    with instead(machine, "Node", new_node), instead(SimWorld, "close", close_unobserved):
        trace = run.outcome().trace

    assert log.lines, "nodes log their startup"
    assert requests, "nodes have served requests"
    return Observations(trace, log.lines, requests)


def _request_metrics(node: Node) -> Iterator[str]:
    for (name, version), counts in node.services.request_metrics.items() if node.services else ():
        errors = {int(code): count for code, count in counts.errors.items()}
        sizes = f"{counts.request_bytes} bytes in, {counts.response_bytes} out"
        yield f"node {node.config.node_id}, {name} v{version}: {counts.requests}, {sizes}, errors {errors}"


def main() -> None:
    world, seed = sys.argv[1:]
    collect_garbage_rarely()
    json.dump(observe(Run(world, int(seed))), sys.stdout)


if __name__ == "__main__":
    main()
