"""Collects facts from the brokers about offline and under-replicated partitions."""

import asyncio
from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from ottla.client.administering.topic_descriptions import fetch_topic_descriptions
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.log_dirs import describe_log_dirs
from ottla.client.core.admin.offsets import LATEST, list_offsets
from ottla.client.core.admin.reassignments import Reassignment, list_reassignments
from ottla.client.core.call import ANYONE, Call, Node
from ottla.client.core.cluster_view import ClusterView, PartitionView
from ottla.overview.brokers import FAILURES, Brokers, broker_with_controller, call_once, call_or_none
from ottla.overview.fenced_brokers import describe_with_fenced
from ottla.protocol.config_resource import ConfigResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.describe_configs_request import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
)
from ottla.protocol.wire.messages.describe_configs_response import DescribeConfigsResponse

_CONTROLLER_S: Final = 3.0
_KEYS: Final = (
    "min.insync.replicas",
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
)


@dataclass(slots=True)
class ReplicaFacts:
    """What is known about the unhealthy partitions, omitting anything that the user can't see."""

    brokers: Brokers
    partitions: Mapping[TopicPartition, PartitionView]
    addresses: dict[int, str] = field(default_factory=dict)
    eligible: dict[TopicPartition, tuple[int, ...]] = field(default_factory=dict)
    """Replicas outside the ISR that have all committed records (KIP-966)."""
    configs: dict[str, dict[str, str | None]] = field(default_factory=dict)
    """Each topic's replication settings."""
    moving: dict[TopicPartition, Reassignment] = field(default_factory=dict)
    log_ends: dict[tuple[int, TopicPartition], int] = field(default_factory=dict)
    failed_directories: dict[int, list[str]] = field(default_factory=dict)
    fenced: frozenset[int] = frozenset()
    has_controller: bool = True


def unhealthy_among(view: ClusterView, brokers: Brokers, names: Collection[TopicPartition]) -> ReplicaFacts:
    """Return the partitions that are under-replicated or have no responding leader.

    This only uses the cached metadata, so the other facts are left empty.
    """
    unhealthy = {}
    for name in names:
        topic = view.topics.get(name.topic)
        partition = None if topic is None else topic.partitions.get(name.partition)
        if partition and (
            partition.leader not in brokers.responding or len(partition.isr) < len(partition.replicas)
        ):
            unhealthy[name] = partition
    return ReplicaFacts(brokers, unhealthy)


async def fetch_replica_facts(
    cluster: Cluster, brokers: Brokers, names: Collection[TopicPartition]
) -> ReplicaFacts:
    """Fetch the facts about the partitions in `names` that the metadata shows as unhealthy."""
    facts = unhealthy_among(cluster.view, brokers, names)
    if facts.partitions:
        await asyncio.gather(*(_ask_broker(cluster, facts, id_) for id_ in sorted(brokers.responding)))
        await add_configs(cluster, facts)
        await _ask_any_broker(cluster, facts)
        await _ask_controller(cluster, facts)
    return facts


async def add_configs(cluster: Cluster, facts: ReplicaFacts) -> None:
    """Add the replication settings for each topic whose configuration the user is allowed to read."""
    resources = [
        DescribeConfigsResource(
            resource_type=ConfigResourceType.TOPIC, resource_name=topic, configuration_keys=list(_KEYS)
        )
        for topic in sorted({name.topic for name in facts.partitions})
    ]

    def read(response: DescribeConfigsResponse) -> dict[str, dict[str, str | None]]:
        allowed = [result for result in response.results if not result.error_code]
        return {
            result.resource_name: {entry.name: entry.value for entry in result.configs} for result in allowed
        }

    if resources:
        call = Call("describeConfigs", ANYONE, DescribeConfigsRequest(resources=resources), read)
        facts.configs = await call_or_none(cluster, call) or {}


async def _ask_broker(cluster: Cluster, facts: ReplicaFacts, broker: int) -> None:
    wanted = {name: LATEST for name, partition in facts.partitions.items() if broker in partition.replicas}
    if not wanted:
        return

    ends = await call_or_none(cluster, list_offsets(broker, wanted, of_any_replica=True)) or {}
    facts.log_ends |= {
        (broker, name): result.offset for name, result in ends.items() if result.error is ErrorCode.NONE
    }

    directories = await call_or_none(cluster, describe_log_dirs(broker, ())) or ()
    facts.failed_directories[broker] = [
        directory.path for directory in directories if directory.error is not None
    ]


async def _ask_any_broker(cluster: Cluster, facts: ReplicaFacts) -> None:
    described = None
    with suppress(*FAILURES):
        described = await describe_with_fenced(partial(call_once, cluster))
    nodes = cluster.view.nodes.values() if described is None else described.nodes
    facts.addresses = {node.id: f"{node.host}:{node.port}" for node in nodes}
    facts.fenced = frozenset() if described is None else described.fenced

    offline = {name.topic for name, partition in facts.partitions.items() if partition.leader < 0}
    with suppress(*FAILURES):
        for topic in await fetch_topic_descriptions(cluster, sorted(offline)):
            facts.eligible |= {
                TopicPartition(topic.name, partition.partition): partition.elr or ()
                for partition in topic.partitions
            }


async def _ask_controller(cluster: Cluster, facts: ReplicaFacts) -> None:
    """Add the facts that only the controller knows. The requests time out if no controller is active."""
    if not facts.brokers.responding:
        return

    broker = await broker_with_controller(cluster, sorted(facts.brokers.responding))
    facts.has_controller = broker is not None
    if broker:
        call = replace(list_reassignments(None), to=Node(broker.id))
        facts.moving = await call_or_none(cluster, call, _CONTROLLER_S) or {}
