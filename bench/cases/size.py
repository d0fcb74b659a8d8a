"""Nodes with very large numbers of partitions, producers and connections."""

import signal
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from functools import partial

from tests.support.frames import MIB, produce_error, produce_frame
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.waiting import wait_until

from bench.cases.case import case
from bench.harness.contenders import Contender
from bench.harness.figures import (
    CPU_PER_REQUEST,
    CPU_TIME,
    FAILOVER,
    LOOP_PAUSE,
    P99,
    REQUESTS,
    RESIDENT,
    RESTART,
    STOP,
    Figures,
)
from bench.harness.nodes import Nodes
from bench.loads.client import BlockingClient
from bench.loads.load import load
from bench.loads.pulse import Pulse
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.describe_quorum_request import (
    DescribeQuorumRequest,
    PartitionData,
    TopicData,
)
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic

_PARTITIONS_PER_TOPIC = 1_000
_REPLICAS = 2
"""With three replicas, each Apache Kafka node would need more than 20,000 open files."""
_PATIENCE_S = 600
_POLL_S = 0.1
_ALL = -1
_SEGMENT_MIB = 32
"""Large enough to hold every producer's first batch."""
_IN_FLIGHT = 100


@case("three nodes, 20,000 partitions", once=True)
def partitions(contender: Contender) -> Figures:
    """Restart one node, and then kill another. Neither node is the active controller.

    The pause is measured on the active controller during the shutdown. The restart ends when the node has
    rejoined all its ISRs. The failover ends when the killed node has left every ISR and a record is
    acknowledged.
    """
    topics = [f"wide-{number}" for number in range(round(20 * contender.scale))]
    with contender.new(3) as nodes:
        nodes.start()
        for topic in topics:
            nodes.create([topic], _PARTITIONS_PER_TOPIC, replicas=_REPLICAS)
            for index in range(_PARTITIONS_PER_TOPIC - 3, _PARTITIONS_PER_TOPIC):
                _append(nodes.each, topic, index)  # brokers create the partitions only after responding
        _await_isrs(nodes.each[0], topics, _is_full)

        figures = {RESIDENT: nodes.memory_mb(), CPU_TIME: nodes.cpu_s}
        active = _active_controller(nodes)
        stopped, killed = (node for node in nodes.each if node is not active)
        with _pauses_of(active.controller_port) as longest_pause_ms:
            figures[STOP] = _seconds(partial(stopped.stop, _PATIENCE_S))
            figures[LOOP_PAUSE] = longest_pause_ms()

        def restart() -> None:
            stopped.launch()
            _await_isrs(active, topics, _is_full)

        def fail_over() -> None:
            index = nodes.each.index(killed)
            killed.send(signal.SIGKILL)
            _await_isrs(active, topics, lambda isr: index + 1 not in isr)
            _append([active, stopped], topics[-1], index)

        figures[RESTART] = _seconds(restart)
        return {FAILOVER: _seconds(fail_over)} | figures


@case("a new segment with 200,000 producer ids", once=True)
def producers(contender: Contender) -> Figures:
    """Measure the node's longest pause while it writes a partition's producer snapshot."""
    with contender.new() as nodes:
        nodes.start()
        nodes.create(["busy"], configs={"segment.bytes": str(_SEGMENT_MIB * MIB)})
        nodes.append("busy", 1)

        with closing(nodes.client()) as client:
            for first in range(0, int(200_000 * contender.scale), _IN_FLIGHT):
                frames = [produce_frame("busy", 1, producer_id=first + each) for each in range(_IN_FLIGHT)]
                assert not any(map(produce_error, client.exchange_all(frames))), "each batch is appended"

            large = produce_frame("busy", MIB)
            with _pauses_of(nodes.port) as longest_pause_ms:
                for _ in range(_SEGMENT_MIB + 1):
                    assert not produce_error(client.exchange(large)), "each batch is appended"
                return {LOOP_PAUSE: longest_pause_ms()}


@case("produce 100 B, 5,000 connections", once=True)
def connections(contender: Contender) -> Figures:
    nodes = contender.shared()
    with nodes.topic() as topic:
        nodes.append(topic, 100)
        figures = load(nodes, produce_frame(topic, 100), int(5_000 * contender.scale), 1, 5 * contender.scale)
    return {figure: figures[figure] for figure in (CPU_PER_REQUEST, REQUESTS, P99)}


def _seconds(work: Callable[[], None]) -> float:
    began = time.perf_counter()
    work()
    return time.perf_counter() - began


@contextmanager
def _pauses_of(port: int) -> Iterator[Callable[[], float]]:
    """Ping `port` continuously, and yield a function that returns the longest pause so far, in ms."""
    request = ApiVersionsRequest(client_software_name="bench", client_software_version="1")
    with closing(BlockingClient(port)) as client, Pulse(lambda: client.ask(request)) as pulse:
        pulse.wait_for_beat()
        began = time.monotonic()

        def longest_pause_ms() -> float:
            pulse.wait_for_beat()
            return pulse.longest_pause_since(began) * 1e3

        yield longest_pause_ms


def _active_controller(nodes: Nodes) -> OttlaNode:
    log = TopicData(topic_name="__cluster_metadata", partitions=[PartitionData(partition_index=0)])
    with closing(nodes.client()) as client:
        node_id: int = client.ask(DescribeQuorumRequest(topics=[log])).topics[0].partitions[0].leader_id
    return nodes.each[node_id - 1]


def _is_full(isr: Sequence[int]) -> bool:
    return len(isr) == _REPLICAS


def _await_isrs(node: OttlaNode, topics: Sequence[str], holds: Callable[[Sequence[int]], bool]) -> None:
    """Wait until `holds` is true for every ISR in `node`'s metadata."""

    def holds_in(topic: str) -> bool:
        (metadata,) = client.ask(MetadataRequest(topics=[MetadataRequestTopic(name=topic)])).topics
        return not metadata.error_code and all(
            holds(partition.isr_nodes) for partition in metadata.partitions
        )

    with closing(BlockingClient(node.port)) as client:
        for topic in topics:
            wait_until(partial(holds_in, topic), timeout_s=_PATIENCE_S, interval_s=_POLL_S)


def _append(candidates: Sequence[OttlaNode], topic: str, index: int) -> None:
    """Wait until one of the nodes acknowledges a record with acks=all."""
    frame = produce_frame(topic, 100, _ALL, partition=index)

    def is_accepted_by(node: OttlaNode) -> bool:
        with closing(BlockingClient(node.port)) as client:
            return not produce_error(client.exchange(frame))

    wait_until(lambda: any(map(is_accepted_by, candidates)), timeout_s=_PATIENCE_S, interval_s=_POLL_S)


CASES = [partitions, producers, connections]
