"""Features of the Python client that the comparisons with other clients don't cover."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from bench.cases.baselines import beside_baseline
from bench.cases.python_clients import end_offset, readings_topic, run_client
from bench.harness.contenders import Contender
from bench.harness.nodes import Nodes
from bench.harness.results import OURS


def _cpu_s(library: str, feature: str, nodes: Nodes, topic: str, count: int) -> float:
    return run_client("bench.programs.client_features", library, feature, nodes.bootstrap, topic, str(count))[
        1
    ]


@contextmanager
def dead_letters(nodes: Nodes, count: int) -> Iterator[str]:
    """Yield a topic whose records have all been written to the dead-letter topic `TOPIC.failed`."""
    with readings_topic(nodes, count) as topic:
        _cpu_s(OURS, "fail-concurrently", nodes, topic, count)
        yield topic


def _send(contender: Contender, library: str, count: int) -> float:
    nodes = contender.shared()
    with nodes.topic() as topic:
        cpu_s = _cpu_s(library, "send", nodes, topic, count)
        assert end_offset(nodes.bootstrap, topic) == count, "the topic has each record once"
    return cpu_s


def _write_dead_letters(contender: Contender, library: str, count: int) -> float:
    nodes = contender.shared()
    with readings_topic(nodes, count) as topic:
        nodes.create([f"{topic}.failed"])
        cpu_s = _cpu_s(library, "fail", nodes, topic, count)
    assert end_offset(nodes.bootstrap, f"{topic}.failed") == count, "each record has one dead letter"
    return cpu_s


def _replay_dead_letters(contender: Contender, library: str, count: int) -> float:
    nodes = contender.shared()
    with dead_letters(nodes, count) as topic:
        if library == OURS:
            replay = "dead-letters", "replay", f"{topic}.failed", nodes.bootstrap, "--all", "--yes"
            subprocess.run([sys.executable, "-m", "ottla", *replay], check=True, stdout=subprocess.DEVNULL)
        else:
            nodes.create([f"{topic}.receipts"])
        return _cpu_s(library, "replay", nodes, topic, count)


def _share(contender: Contender, library: str, count: int) -> float:
    nodes = contender.shared()
    with readings_topic(nodes, count) as topic:
        return _cpu_s(library, "share", nodes, topic, count)


CASES = [
    *beside_baseline("one awaited send", _send, 1_000),
    *beside_baseline("writing dead letters", _write_dead_letters, 500),
    *beside_baseline("replaying dead letters", _replay_dead_letters, 500),
    *beside_baseline("the share consumer", _share, 20_000),
]
