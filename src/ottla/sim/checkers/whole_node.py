"""Checks a running node as a whole, including its topics and all of its logs."""

from ottla.server.node.node import Node
from ottla.server.requests.broker import Broker
from ottla.server.runtime.partitions.partitions import Partitions
from ottla.sim.checkers.compaction import check_compacted
from ottla.sim.checkers.durability import check_survival
from ottla.sim.checkers.logs import check_log
from ottla.sim.history import History
from ottla.sim.invariants import Invariant, Violation


def broker_of(node: Node) -> Broker:
    """Return a started node's broker."""
    assert node.services is not None, "the node is started"
    assert node.services.broker is not None, "the node is a broker"
    return node.services.broker


def partitions_of(node: Node) -> Partitions:
    """Return the partitions that a started node hosts."""
    return broker_of(node).partitions


def check_node(node: Node, history: History, now_s: float) -> None:
    """Check topics and logs against what clients have seen. Raises Violation."""
    partitions = partitions_of(node)
    _check_topics(partitions, history)

    for partition in partitions:
        check_log(partition.log, lost_power=history.power_cuts > 0)
        if partition.high_watermark > partition.log.log_end_offset:
            raise Violation(
                Invariant.HIGH_WATERMARK,
                f"{partition.topic_partition} ends at {partition.log.log_end_offset}, "
                f"its high watermark is {partition.high_watermark}",
            )

        known = history.partitions.get(partition.topic_partition)
        if known is None:
            continue
        if partition.log.config.compacts:
            check_compacted(partition.topic_partition, known, partition.log, now_s)
        else:
            check_survival(partition.topic_partition, known, partition.log)


def _check_topics(partitions: Partitions, history: History) -> None:
    led = [partition.topic_partition.topic for partition in partitions]
    for topic, count in history.topics.items():
        if led.count(topic) != count:
            raise Violation(
                Invariant.METADATA_CONSISTENCY,
                f"topic {topic} was created with {count} partitions, but has {led.count(topic)}",
            )

    for topic in history.deleted:
        if topic in led:
            raise Violation(Invariant.METADATA_CONSISTENCY, f"topic {topic} was deleted, but still exists")
