"""Checks offsets that are stored outside a cluster, after the cluster was restored from a backup."""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import partial
from typing import Final, NamedTuple

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.connecting.leaders import CallFactory, Wanted, call_leaders
from ottla.client.core.call import Call, Node, error_code, raise_error
from ottla.client.core.cluster_view import ClusterView
from ottla.client.core.consumer.protocol import by_topic
from ottla.client.core.restored_cluster import (
    EPOCHS_PER_RESTORE,
    ClusterRestored,
    is_restored,
    restore_count,
)
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.fetch_response import FetchResponse
from ottla.protocol.wire.messages.offset_for_leader_epoch_request import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from ottla.protocol.wire.messages.offset_for_leader_epoch_response import OffsetForLeaderEpochResponse

Offsets = Mapping[TopicPartition, int | tuple[int, str]]
"""The next offset to read in each partition, preferably with the id of the cluster that it is from."""
_MARKER_BYTES: Final = 1024
"""Room for a transaction marker in the response to a fetch."""


class StoredOffset(NamedTuple):
    """The next offset to read, and the cluster that it is from. No id stands for the original cluster."""

    offset: int
    cluster_id: str = ""


class _RestoredEnd(NamedTuple):
    """The offset up to which a partition has the same records as in the lost cluster."""

    offset: int
    error: ErrorCode


def stored_offsets_of(offsets: Offsets) -> dict[TopicPartition, StoredOffset]:
    """Convert the result of a user's `stored_offsets`. Raises TypeError."""
    converted = {}
    for partition, stored in offsets.items():
        match stored:
            case int(offset):
                converted[partition] = StoredOffset(offset)
            case (int(offset), str() | None as cluster_id):
                converted[partition] = StoredOffset(offset, cluster_id or "")
            case _:
                raise TypeError(
                    f"stored_offsets must map {partition} to an offset, or to (offset, cluster id)."
                )
    return converted


async def check_not_ahead(
    cluster: Cluster, offsets: Mapping[TopicPartition, StoredOffset], advice: str, *, read_committed: bool
) -> None:
    """Raise ClusterRestored if an offset from another cluster may count records that this cluster lacks.

    An offset of the original cluster is valid up to the restored end. An offset of another restored cluster
    is never valid, because its id does not show whether this cluster descends from it.

    This sends no request unless the cluster was restored. It waits during an outage, and can raise ApiError.
    """
    own_id = cluster.view.cluster_id
    foreign = {partition: stored for partition, stored in offsets.items() if stored.cluster_id != own_id}
    if not is_restored(own_id):
        return
    ends = await _ask_leaders(cluster, foreign, partial(_find_restored_ends, cluster.view))
    if read_committed:
        ends = await _ask_leaders(cluster, ends, partial(_find_aborted_starts, cluster.view))
    invalid = [
        f"{partition} (stored offset {stored.offset}, restored end {ends[partition]})"
        for partition, stored in sorted(foreign.items())
        if stored.offset > ends[partition] or is_restored(stored.cluster_id)
    ]
    if invalid:
        is_unrelated = any(is_restored(stored.cluster_id) for stored in foreign.values())
        problem = "are from another restored cluster" if is_unrelated else "are newer than the backup"
        raise ClusterRestored(
            ErrorCode.INCONSISTENT_CLUSTER_ID,
            f"The cluster {own_id} was restored from a backup. These stored offsets {problem}: "
            f"{', '.join(invalid)}. New records get the offsets of the lost records. Decide whether to keep "
            f"the data from the lost records. {advice}",
        )


async def _ask_leaders(
    cluster: Cluster,
    wanted: Mapping[TopicPartition, Wanted],
    create_call: "CallFactory[Wanted, _RestoredEnd]",
) -> dict[TopicPartition, int]:
    timeout_ms = cluster.settings.default_api_timeout_ms
    while True:
        with suppress(CallTimedOut):
            ends = (await call_leaders(cluster, wanted, create_call, "restoredEnds", timeout_ms)).complete()
            for end in ends.values():
                raise_error(end.error)
            return {partition: end.offset for partition, end in ends.items()}


def _find_restored_ends(
    view: ClusterView, leader: int, offsets: Mapping[TopicPartition, StoredOffset]
) -> Call[dict[TopicPartition, _RestoredEnd]]:
    """Ask a leader where the first restore began, or for offsets of a restored cluster, the last restore."""

    def wanted(partition: TopicPartition) -> OffsetForLeaderPartition:
        current = view.leader_epoch(partition)
        next_restore = restore_count(current)
        if not is_restored(offsets[partition].cluster_id):
            next_restore = min(next_restore, 1)
        return OffsetForLeaderPartition(
            partition=partition.partition,
            current_leader_epoch=current,
            leader_epoch=next_restore * EPOCHS_PER_RESTORE - 1,
        )

    def read(response: OffsetForLeaderEpochResponse) -> dict[TopicPartition, _RestoredEnd]:
        # The end offset is -1 for a partition that was created after the restore.
        return {
            TopicPartition(topic.topic, end.partition): _RestoredEnd(
                max(end.end_offset, 0), error_code(end.error_code)
            )
            for topic in response.topics
            for end in topic.partitions
        }

    topics = [
        OffsetForLeaderTopic(topic=name, partitions=list(map(wanted, led))) for name, led in _topics(offsets)
    ]
    request = OffsetForLeaderEpochRequest(replica_id=-1, topics=topics)
    return Call("offsetForLeaderEpoch", Node(leader), request, read)


def _find_aborted_starts(
    view: ClusterView, leader: int, ends: Mapping[TopicPartition, int]
) -> Call[dict[TopicPartition, _RestoredEnd]]:
    """Move each end back to the first record of the transactions that the restore has aborted.

    The lost cluster may have committed them. Only these transactions begin before the end and end after it.
    """

    def wanted(partition: TopicPartition) -> FetchPartition:
        return FetchPartition(
            partition=partition.partition, fetch_offset=ends[partition], partition_max_bytes=_MARKER_BYTES
        )

    def read(response: FetchResponse) -> dict[TopicPartition, _RestoredEnd]:
        raise_error(response.error_code)
        names = {topic.topic_id: topic.topic for topic in topics}
        found = {}
        for topic in response.responses:
            for fetched in topic.partitions:
                partition = TopicPartition(topic.topic or names[topic.topic_id], fetched.partition_index)
                starts = [aborted.first_offset for aborted in fetched.aborted_transactions or ()]
                error = error_code(fetched.error_code)
                has_expired = error is ErrorCode.OFFSET_OUT_OF_RANGE
                found[partition] = _RestoredEnd(
                    min([ends[partition], *starts]), ErrorCode.NONE if has_expired else error
                )
        return found

    topics = [
        FetchTopic(topic=name, topic_id=view.topic_id(name), partitions=list(map(wanted, led)))
        for name, led in _topics(ends)
    ]
    return Call("fetch", Node(leader), FetchRequest(isolation_level=1, topics=topics), read)


def _topics(partitions: Iterable[TopicPartition]) -> list[tuple[str, list[TopicPartition]]]:
    return [
        (topic, [TopicPartition(topic, index) for index in indexes])
        for topic, indexes in by_topic(partitions).items()
    ]
