"""Prints everything that can be observed in simulations: `python -m tests.sim.observations WORLD SEED...`.

A simulation can pass in two forms of the code and still behave differently, so `test_wide_traces.py` compares
this output. A trace covers the network and the disks. The log, the request metrics and the garbage show the
differences that never leave a node.
"""

import gc
import json
import logging
import sys
from collections import Counter
from collections.abc import Iterator
from typing import Any, NamedTuple

from ottla.server.node.node import Node
from ottla.sim import machine
from ottla.sim.world import SimWorld
from tests.sim.planted.planting import instead
from tests.sim.scenarios.worlds import Run

_NODE_LOGGERS = ("kafka", "org.apache.kafka", "ottla.server", "state.change")


class Observations(NamedTuple):
    """What one simulation did."""

    trace: str
    log: list[str]
    requests: list[str]
    """The metrics of each kind of request, for every node that was started."""
    retained: dict[str, int]
    """How many objects of each of Ottla's classes exist at the end, if no garbage is ever collected."""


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
    retained = Counter[str]()
    log = _Lines()
    close = SimWorld.close

    def new_node(*arguments: Any) -> Node:
        nodes.append(Node(*arguments))
        return nodes[-1]

    def close_unobserved(world: SimWorld) -> None:
        """Like the trace, leave out the cancellation of the remaining tasks, whose order varies."""
        requests.extend(line for node in nodes for line in _request_metrics(node))
        retained.update(_retained_objects())
        nodes.clear()
        count = len(log.lines)
        close(world)
        del log.lines[count:]
        _stop_collecting_garbage()  # a restore runs in another world, which must not count these leftovers

    logging.basicConfig(level=logging.INFO, handlers=[log], force=True)
    _stop_collecting_garbage()
    with instead(machine, "Node", new_node), instead(SimWorld, "close", close_unobserved):
        trace = run.outcome().trace

    assert log.lines, "nodes log their startup"
    assert requests, "nodes have served requests"
    return Observations(trace, log.lines, requests, dict(retained))


def _stop_collecting_garbage() -> None:
    """Hide the existing objects from `_retained_objects`, and let reference cycles keep all new ones."""
    gc.collect()
    gc.freeze()
    gc.disable()


def _retained_objects() -> dict[str, int]:
    """Count the objects that are still in use or in a reference cycle, by class.

    Garbage can't be compared alone: an interpreted traceback keeps its frames' variables, so an object can be
    in use in one form and garbage in the other.
    """
    counts = Counter(map(type, gc.get_objects()))
    return {
        f"{kind.__module__}.{kind.__name__}": count for kind, count in counts.items() if _is_written(kind)
    }


def _is_written(kind: type) -> bool:
    """Return whether Ottla's source defines the class, rather than mypyc for a closure or a generator."""
    module = str(kind.__module__)
    is_ours = module.startswith("ottla.") and module != "ottla.compiled"  # only one form has the import hook
    return is_ours and getattr(sys.modules[module], kind.__name__, None) is kind


def _request_metrics(node: Node) -> Iterator[str]:
    for (name, version), counts in node.services.request_metrics.items() if node.services else ():
        errors = {int(code): count for code, count in counts.errors.items()}
        sizes = f"{counts.request_bytes} bytes in, {counts.response_bytes} out"
        yield f"node {node.config.node_id}, {name} v{version}: {counts.requests}, {sizes}, errors {errors}"


def main() -> None:
    world, *seeds = sys.argv[1:]
    for seed in seeds:
        sys.stdout.write(json.dumps(observe(Run(world, int(seed)))) + "\n")


if __name__ == "__main__":
    main()
