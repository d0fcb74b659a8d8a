"""Fetches a group's offsets by topic id, so that they can't apply to a recreated topic."""

from collections.abc import Sequence

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.consuming.record_queue import Positions
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition


async def start_positions(
    cluster: Cluster, group_id: str, partitions: Sequence[TopicPartition]
) -> tuple[Positions, dict[str, bytes]]:
    """Return the stable committed offsets, and the ids of their topics. Retries until it has them."""
    topics = {partition.topic for partition in partitions}
    failures = 0
    while partitions:
        try:
            if failures or not topics <= cluster.view.topics.keys():
                await cluster.refresh(topics)
            topic_ids = {topic: cluster.view.topic_id(topic) for topic in topics}
            call = fetch_offsets(group_id, partitions, require_stable=True, topic_ids=topic_ids)
            return await cluster.call(call), topic_ids
        except CallTimedOut:
            continue
        except ApiError as error:
            if error.code is not ErrorCode.UNKNOWN_TOPIC_ID:  # this client or the coordinator is behind
                raise
        failures += 1
        await cluster.back_off(failures)
    return {}, {}
