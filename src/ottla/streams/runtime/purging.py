"""Purges processed records from repartition topics.

Brokers retain these topics indefinitely, so that no record is deleted too early.
"""

import asyncio
import logging
from collections.abc import Callable, Iterable
from typing import Final

from ottla.client.administering.offsets import delete_before
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topology.graph import Topology
from ottla.streams.topology.offset_metadata import decode_metadata, short_id

_INTERVAL_S: Final = 30
"""Matches the default `repartition.purge.interval.ms` in Kafka Streams."""
_log = logging.getLogger("ottla.streams")


async def purge_repartition_topics(
    cluster: Cluster, topology: Topology, tasks: Callable[[], Iterable[StreamTask]]
) -> None:
    """Every 30 seconds until cancelled, delete the records before the committed offsets of `tasks`."""
    topics = set(map(topology.topic, topology.repartition_topics))
    while True:
        inputs = [
            partition
            for task in tasks()
            for partition in set(task.inputs()) - set(task.changelogs())
            if partition.topic in topics
        ]
        try:
            await _delete_processed(cluster, topology.application_id, inputs)
        except KafkaError as error:
            _log.warning(
                "%s could not delete processed records from its repartition topics. Retrying in %d "
                "seconds: %s",
                topology.application_id,
                _INTERVAL_S,
                error,
            )
        await asyncio.sleep(_INTERVAL_S)


async def _delete_processed(cluster: Cluster, group_id: str, inputs: list[TopicPartition]) -> None:
    """Delete the records before the committed offsets. Raises ApiError or CallTimedOut."""
    if not inputs:
        return

    committed = await cluster.call(fetch_offsets(group_id, inputs))
    view = await cluster.refresh({partition.topic for partition in committed})
    offsets = {  # if a topic was recreated, its old offset would delete unprocessed records
        partition: commit.offset
        for partition, commit in committed.items()
        if decode_metadata([commit.metadata]).topic_ids.get(partition.topic)
        in (None, short_id(view.topic_id(partition.topic)))
    }

    (await delete_before(cluster, offsets)).complete()
