"""Fetches a cluster's current replica placement."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from functools import partial
from typing import NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.reassignments import list_reassignments
from ottla.client.core.call import ANYONE, Call, raise_error
from ottla.client.core.cluster_view import metadata_request
from ottla.operations.planner.layout import Broker, Layout, Partition, PlanningError, Replicas
from ottla.overview.cluster.fetching import fetch_min_isr
from ottla.overview.cluster.fresh_reads import call_fresh
from ottla.overview.disks import Disk, fetch_disks, require_visible_topics
from ottla.overview.fenced_brokers import describe_with_fenced
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.metadata_response import MetadataResponse


class Assignment(NamedTuple):
    """A partition's replicas. The fields mean the same as in the planner's `Partition`."""

    topic_id: bytes
    replicas: Replicas
    leader: int | None
    isr: Replicas
    moving_to: Replicas | None = None


async def fetch_assignments(
    cluster: Cluster, topics: Iterable[str] | None
) -> dict[TopicPartition, Assignment]:
    """Return the assignments for these topics (or all, if None), skipping deleted topics.

    While a partition is moving, its metadata lists the old and new replicas together, which looks like a
    higher replication factor. We therefore list the reassignments both before and after fetching the
    metadata, to catch moves that finish or start in between.
    """
    moving = await cluster.call(list_reassignments())
    assignments = await call_fresh(cluster, Call("metadata", ANYONE, metadata_request(topics), _assignments))
    moving_afterwards = await cluster.call(list_reassignments())
    moving |= moving_afterwards

    for name in moving.keys() & assignments.keys():
        replicas, adding, removing = moving[name]
        assignments[name] = assignments[name]._replace(
            replicas=tuple(broker for broker in replicas if broker not in adding),
            moving_to=tuple(broker for broker in replicas if broker not in removing),
        )
    return assignments


async def fetch_layout(cluster: Cluster) -> Layout:
    """Return all brokers and partitions. Raises PlanningError, ApiError or CallTimedOut."""
    described = await describe_with_fenced(partial(call_fresh, cluster))
    assignments = await fetch_assignments(cluster, None)
    disks = await fetch_disks(
        cluster, [node.id for node in described.nodes if node.id not in described.fenced]
    )

    sizes = defaultdict[TopicPartition, int](int)
    for disk in disks:
        for name, size in disk.sizes.items():
            sizes[name] = max(size, sizes[name])

    topics = {name.topic for name in assignments}
    await require_visible_topics(cluster, {name.topic for name in sizes} - topics)
    min_isr = await fetch_min_isr(cluster, sorted(topics))
    if unreadable := topics - min_isr.keys():
        raise PlanningError(
            f"This operation requires DescribeConfigs on all topics, including {min(unreadable)}."
        )

    used = {
        broker for found in assignments.values() for broker in (*found.replicas, *(found.moving_to or ()))
    }
    brokers = dict.fromkeys(used, Broker(is_up=False, is_registered=False))
    for node in described.nodes:
        online = [disk for disk in disks if disk.broker == node.id and not disk.is_offline]
        brokers[node.id] = Broker(node.rack or None, _free_bytes(online), is_up=bool(online))

    partitions = {
        name: Partition(
            found.replicas,
            size=sizes[name],
            leader=found.leader,
            isr=found.isr,
            min_isr=min_isr[name.topic],
            moving_to=found.moving_to,
        )
        for name, found in assignments.items()
    }
    return Layout(brokers, partitions)


def _assignments(response: MetadataResponse) -> dict[TopicPartition, Assignment]:
    for topic in response.topics:
        if topic.error_code != ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            raise_error(topic.error_code)
    return {
        TopicPartition(topic.name or "", partition.partition_index): Assignment(
            topic.topic_id,
            replicas=tuple(partition.replica_nodes),
            leader=None if partition.leader_id < 0 else partition.leader_id,
            isr=tuple(partition.isr_nodes),
        )
        for topic in response.topics
        for partition in topic.partitions
    }


def _free_bytes(disks: Sequence[Disk]) -> int | None:
    """Return how much free space a broker can use for new replicas.

    A broker spreads new replicas across its directories regardless of their free space, so the fullest volume
    sets the limit. Directories that report the same free space are counted as one volume.
    """
    volumes = {disk.usable_bytes for disk in disks if disk.usable_bytes is not None}
    return min(volumes) * len(volumes) if volumes else None
