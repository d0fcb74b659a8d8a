"""Finds or commits the offsets at which a group starts reading its partitions."""

from collections.abc import Sequence

from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.consuming.record_queue import Positions
from ottla.client.core.admin.committed_offsets import CommittedOffset, commit_offsets, fetch_offsets
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition

_HARMLESS = (
    ErrorCode.NONE,
    ErrorCode.UNKNOWN_MEMBER_ID,
    ErrorCode.REBALANCE_IN_PROGRESS,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
)
"""Acceptable results for the initial commit: success, a group that already has members, or a topic that was
just deleted."""


async def start_positions(
    cluster: Cluster, group_id: str, partitions: Sequence[TopicPartition]
) -> tuple[Positions, dict[str, bytes]]:
    """Return the stable committed offsets and their topic ids, retrying until the call succeeds.

    The request identifies topics by id, so that old offsets are never applied to a recreated topic.
    """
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
            # UNKNOWN_TOPIC_ID only means that this client or the coordinator has stale metadata.
            if error.code is not ErrorCode.UNKNOWN_TOPIC_ID:
                raise

        failures += 1
        await cluster.back_off(failures)
    return {}, {}


async def commit_start(cluster: Cluster, group_id: str, timestamps: dict[TopicPartition, int]) -> None:
    """Commit the offsets at `timestamps` if the group has none yet. Raises ApiError, CallTimedOut.

    Call this before joining. The coordinator rejects the commit once the group has a member. This matters
    when several consumers start together: none of them can move the starting point past a record that was
    written after the first consumer joined.
    """
    if await cluster.call(fetch_offsets(group_id, None)):
        return

    results = (await find_offsets(cluster, timestamps, read_committed=True)).complete()
    offsets = {partition: CommittedOffset(result.offset) for partition, result in results.items()}
    for code in (await cluster.call(commit_offsets(group_id, offsets))).values():
        if code not in _HARMLESS:
            raise ApiError(code)
