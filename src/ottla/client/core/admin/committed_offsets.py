"""Fetches, commits and deletes the offsets of groups."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ottla.client.core.call import COORDINATOR_RETRIABLE, Call, Coordinator, error_code, raise_error
from ottla.client.core.consumer.protocol import by_topic
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages import offset_delete_request
from ottla.protocol.wire.messages.offset_commit_request import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from ottla.protocol.wire.messages.offset_commit_response import OffsetCommitResponse
from ottla.protocol.wire.messages.offset_delete_response import OffsetDeleteResponse
from ottla.protocol.wire.messages.offset_fetch_request import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopics,
)
from ottla.protocol.wire.messages.offset_fetch_response import OffsetFetchResponse

_BY_NAME_MAX = 9
"""The last versions of OffsetFetch and OffsetCommit with topic names instead of ids."""
_FETCH_RETRIABLE = COORDINATOR_RETRIABLE | {ErrorCode.UNSTABLE_OFFSET_COMMIT}


class CommittedOffset(NamedTuple):
    """The offset of the next record to read. `leader_epoch` is -1 if unknown."""

    offset: int
    leader_epoch: int = -1
    metadata: str = ""


def fetch_offsets(
    group: str,
    partitions: Sequence[TopicPartition] | None,
    *,
    require_stable: bool = False,
) -> Call[dict[TopicPartition, CommittedOffset]]:
    """Fetch the committed offsets of `partitions`, or of all. Partitions without a commit are left out."""
    topics = None
    if partitions is not None:
        topics = [
            OffsetFetchRequestTopics(name=topic, partition_indexes=indexes)
            for topic, indexes in by_topic(partitions).items()
        ]
    request = OffsetFetchRequest(
        groups=[OffsetFetchRequestGroup(group_id=group, member_id=None, member_epoch=-1, topics=topics)],
        require_stable=require_stable,
    )
    return Call("offsetFetch", Coordinator(group), request, _fetched, _BY_NAME_MAX)


def _fetched(response: OffsetFetchResponse) -> dict[TopicPartition, CommittedOffset]:
    group = response.groups[0]
    raise_error(group.error_code, retriable=_FETCH_RETRIABLE)
    found = {}
    for topic in group.topics:
        for each in topic.partitions:
            raise_error(each.error_code, retriable=_FETCH_RETRIABLE)
            if each.committed_offset >= 0:
                found[TopicPartition(topic.name, each.partition_index)] = CommittedOffset(
                    each.committed_offset, each.committed_leader_epoch, each.metadata or ""
                )
    return found


def commit_offsets(
    group: str,
    offsets: Mapping[TopicPartition, CommittedOffset],
    *,
    generation: int = -1,
    member_id: str = "",
    instance_id: str | None = None,
) -> Call[dict[TopicPartition, ErrorCode]]:
    """Commit offsets as a member, or for a group without members.

    Returns the error code of each partition.
    """
    request = OffsetCommitRequest(
        group_id=group,
        generation_id_or_member_epoch=generation,
        member_id=member_id,
        group_instance_id=instance_id,
        topics=[
            OffsetCommitRequestTopic(
                name=topic,
                partitions=[
                    OffsetCommitRequestPartition(
                        partition_index=index,
                        committed_offset=offsets[TopicPartition(topic, index)].offset,
                        committed_leader_epoch=offsets[TopicPartition(topic, index)].leader_epoch,
                        committed_metadata=offsets[TopicPartition(topic, index)].metadata,
                    )
                    for index in indexes
                ],
            )
            for topic, indexes in by_topic(offsets).items()
        ],
    )
    return Call("offsetCommit", Coordinator(group), request, _committed, _BY_NAME_MAX)


def _committed(response: OffsetCommitResponse) -> dict[TopicPartition, ErrorCode]:
    outcome = {}
    for topic in response.topics:
        for each in topic.partitions:
            if error_code(each.error_code) in COORDINATOR_RETRIABLE:
                raise_error(each.error_code, retriable=COORDINATOR_RETRIABLE)
            outcome[TopicPartition(topic.name, each.partition_index)] = error_code(each.error_code)
    return outcome


def delete_offsets(group: str, partitions: Sequence[TopicPartition]) -> Call[dict[TopicPartition, ErrorCode]]:
    """Delete committed offsets. Returns the error code of each partition, raises ApiError for the group."""
    request = offset_delete_request.OffsetDeleteRequest(
        group_id=group,
        topics=[
            offset_delete_request.OffsetDeleteRequestTopic(
                name=topic,
                partitions=[
                    offset_delete_request.OffsetDeleteRequestPartition(partition_index=index)
                    for index in indexes
                ],
            )
            for topic, indexes in by_topic(partitions).items()
        ],
    )
    return Call("offsetDelete", Coordinator(group), request, _deleted)


def _deleted(response: OffsetDeleteResponse) -> dict[TopicPartition, ErrorCode]:
    raise_error(response.error_code, retriable=COORDINATOR_RETRIABLE)
    return {
        TopicPartition(topic.name, each.partition_index): error_code(each.error_code)
        for topic in response.topics
        for each in topic.partitions
    }
