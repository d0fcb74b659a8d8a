"""Finds which of a task's input partitions don't exist, and notices when topics gain partitions.

A sub-topology has one task for each partition of its largest topic. If two merged topics have 3 partitions
and 1 partition, tasks 1 and 2 read only the first topic. The coordinator doesn't report when the second topic
grows, because the set of tasks stays the same. The coordinator also knows nothing about global tables.
"""

import asyncio
import logging
from collections.abc import Callable, Collection
from itertools import count
from typing import Final

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.cluster_view import ClusterView
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.streams.topology.graph import Subtopology, Topology

_REFRESH_S: Final = 5
_log = logging.getLogger("ottla.streams")


def exists(view: ClusterView, partition: TopicPartition) -> bool:
    return partition.partition < len(view.partitions_of(partition.topic))


def count_tasks(view: ClusterView, topology: Topology, subtopology: Subtopology) -> int:
    """Return a sub-topology's task count, or 0 if `view` is missing one of its topics."""
    counts = [len(view.partitions_of(topology.topic(topic))) for topic in subtopology.topics]
    return max(counts) if all(counts) else 0


async def find_absent_inputs(
    cluster: Cluster, topology: Topology, inputs: Collection[TopicPartition]
) -> frozenset[TopicPartition]:
    """Return the task inputs whose topics have too few partitions. Raises ApiError.

    This waits until the metadata is recent enough to show the task's partition. Otherwise, a join could start
    with only one of its topics.
    """
    if len(inputs) == 1 or all(exists(cluster.view, partition) for partition in inputs):
        return frozenset()

    topics = {partition.topic for partition in inputs}
    joins = [topology.inputs(left) | topology.inputs(right) for left, right in topology.copartitioned]
    for failures in count(1):
        try:
            view = await cluster.refresh(topics)
        except CallTimedOut:
            continue

        absent = frozenset(partition for partition in inputs if not exists(view, partition))
        smaller = {partition.topic for partition in absent}
        has_whole_joins = all(join <= smaller or join.isdisjoint(smaller) for join in joins)
        if has_whole_joins and smaller != topics and all(map(view.partitions_of, topics)):
            break
        await cluster.back_off(failures)
    return absent


async def refresh_periodically(cluster: Cluster, topics: Callable[[], Collection[str]]) -> None:
    """Keep `cluster`'s view of the partitions in `topics` up to date, until cancelled."""
    while True:
        await asyncio.sleep(_REFRESH_S)
        try:
            if watched := topics():
                await cluster.refresh(watched)
        except KafkaError as error:
            _log.warning("Can't check whether topics have new partitions. Retrying: %s", error)
