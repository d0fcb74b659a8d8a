"""Implements `--generate`, which proposes an assignment using the controller's placement rules."""

import sys
from collections.abc import Sequence

from ottla.cli.java.exceptions import JavaException, java_class_name
from ottla.cli.java.joptsimple import Options
from ottla.cli.java.number import number
from ottla.cli.kafka.reassign_partitions.current import (
    Placement,
    directories_of,
    live_brokers,
    replicas_of_topics,
)
from ottla.cli.kafka.reassign_partitions.plan_file import format_plan, read_topics
from ottla.cli.tool_formats.json_values import COMMAND, OPERATION
from ottla.client.connecting.cluster import Cluster
from ottla.host.entropy import SystemEntropy
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.server.core.controller.topics.placement import UsableBroker, place_replicas


async def generate(cluster: Cluster, options: Options) -> None:
    brokers = [number(word) for word in (options.text("broker-list") or "").split(",")]
    _check_distinct("Broker list", brokers)
    topics = read_topics(options.text("topics-to-move-json-file") or "")
    _check_distinct("List of topics to reassign", topics)

    current = await replicas_of_topics(cluster, topics)
    directories = await directories_of(cluster, current)
    usable = await _usable_brokers(cluster, brokers, racks=not options.has("disable-rack-aware"))
    try:
        proposed = _proposal(current, usable)
    except ApiError as refusal:
        raise JavaException(str(refusal), java_class_name(refusal)) from None

    sys.stdout.write(f"Current partition replica assignment\n{format_plan(current, directories)}\n\n")
    sys.stdout.write(f"Proposed partition reassignment configuration\n{format_plan(proposed, {})}\n")


def _check_distinct(what: str, given: Sequence[object]) -> None:
    duplicates = list(dict.fromkeys(str(broker_id) for broker_id in given if given.count(broker_id) > 1))
    if duplicates:
        raise JavaException(f"{what} contains duplicate entries: [{', '.join(duplicates)}]", COMMAND)


async def _usable_brokers(cluster: Cluster, wanted: list[int], *, racks: bool) -> list[UsableBroker]:
    living = await live_brokers(cluster)
    found = [UsableBroker(id_, living[id_].rack if racks else None, False) for id_ in wanted if id_ in living]
    with_rack = sum(broker.rack is not None for broker in found)
    if with_rack not in (0, len(found)):
        raise JavaException(
            "Not all brokers have rack information. Add --disable-rack-aware in command line to make "
            "replica assignment without rack information.",
            OPERATION,
        )
    return found


def _proposal(current: Placement, usable: list[UsableBroker]) -> Placement:
    """Propose a new assignment.

    Each topic's replication factor is taken from its first partition.
    """
    factors = {
        topic_partition.topic: len(current[topic_partition])
        for topic_partition in sorted(current, reverse=True)
    }
    counts = {topic: sum(topic_partition.topic == topic for topic_partition in current) for topic in factors}
    return {
        TopicPartition(topic, index): replicas
        for topic, factor in factors.items()
        for index, replicas in enumerate(place_replicas(usable, counts[topic], factor, SystemEntropy()))
    }
