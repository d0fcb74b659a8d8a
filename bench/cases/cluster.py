"""Benchmarks on a cluster of three combined nodes, with a replication factor of three."""

from tests.support.frames import produce_frame

from bench.cases.case import EVERY_BUILD, case
from bench.cases.clients import BYTES, produce, text, timed
from bench.harness.contenders import Contender
from bench.harness.durability import at_both_durabilities
from bench.harness.figures import (
    CPU_PER_REQUEST,
    MACHINE_CPU_PER_REQUEST,
    P50,
    P99,
    P999,
    PROPORTIONAL,
    RESIDENT,
    Figures,
)
from bench.harness.nodes import Nodes
from bench.loads.load import load

_NODES = 3
_ALL = -1


def _three_nodes(contender: Contender) -> Nodes:
    return contender.shared(_NODES)


@case("three nodes, librdkafka produces 1 kB, acks=all")
def throughput(contender: Contender) -> Figures:
    nodes = _three_nodes(contender)
    count = int(BYTES / 1_000 * contender.scale)
    with nodes.topic(partitions=_NODES) as topic:
        return timed(nodes, 1_000, count, lambda: produce(nodes.bootstrap, topic, count, text(1_000)))


@case("three nodes, produce 100 B, acks=all, 1 connection", EVERY_BUILD)
def latency(contender: Contender) -> Figures:
    nodes = _three_nodes(contender)
    with nodes.topic() as topic:
        nodes.append(topic, 100, _ALL)
        figures = load(nodes, produce_frame(topic, 100, _ALL), 1, 1, contender.scale)
    return {figure: figures[figure] for figure in (P50, P99, P999, CPU_PER_REQUEST, MACHINE_CPU_PER_REQUEST)}


@case("three nodes, memory")
def memory(contender: Contender) -> Figures:
    """Measure the memory usage of fresh nodes after they have replicated a fixed amount of data."""
    with contender.new(_NODES) as nodes:
        nodes.start()
        nodes.create(["kept"], partitions=_NODES)
        produce(nodes.bootstrap, "kept", int(BYTES / 1_000 * contender.scale), text(1_000))
        return {RESIDENT: nodes.memory_mb(), PROPORTIONAL: nodes.memory_mb("Pss")}


CASES = [
    memory,
    *at_both_durabilities(throughput, _three_nodes),
    *at_both_durabilities(latency, _three_nodes),
]
