"""Fetches, commits and deletes a group's offsets."""

from collections.abc import Mapping, Sequence
from functools import partial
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
"""The last version of OffsetFetch and OffsetCommit that identifies topics by name rather than by id."""
_NO_TOPIC_ID = bytes(16)
_FETCH_RETRIABLE = COORDINATOR_RETRIABLE | {ErrorCode.UNSTABLE_OFFSET_COMMIT}


class CommittedOffset(NamedTuple):
    """The offset of the next record to read. `leader_epoch` is -1 if unknown. Java: `OffsetAndMetadata`."""

    offset: int
    leader_epoch: int = -1
    metadata: str = ""


def fetch_offsets(
    group: str,
    partitions: Sequence[TopicPartition] | None = None,
    *,
    require_stable: bool = False,
    topic_ids: Mapping[str, bytes] | None = None,
) -> Call[dict[TopicPartition, CommittedOffset]]:
    """Fetch the committed offsets for `partitions`, or for all partitions.

    Partitions without a committed offset are omitted.

    `topic_ids` maps topic names to ids. If you pass it, the call raises ApiError if one of these topics was
    deleted (KIP-848).

    Java: `Admin.listConsumerGroupOffsets`.
    """
    ids = topic_ids or {}
    topics = None
    if partitions is not None:
        topics = [
            OffsetFetchRequestTopics(
                name=topic, topic_id=ids.get(topic, _NO_TOPIC_ID), partition_indexes=indexes
            )
            for topic, indexes in by_topic(partitions).items()
        ]

    request = OffsetFetchRequest(
        groups=[OffsetFetchRequestGroup(group_id=group, member_id=None, member_epoch=-1, topics=topics)],
        require_stable=require_stable,
    )
    return Call(
        "offsetFetch",
        Coordinator(group),
        request,
        partial(_read_fetched_offsets, _names_by_id(ids)),
        _version_max(ids),
    )


def _names_by_id(topic_ids: Mapping[str, bytes]) -> dict[bytes, str]:
    return {id_: name for name, id_ in topic_ids.items()}


def _version_max(topic_ids: Mapping[str, bytes]) -> int | None:
    return None if topic_ids and _NO_TOPIC_ID not in topic_ids.values() else _BY_NAME_MAX


def _read_fetched_offsets(
    names: Mapping[bytes, str], response: OffsetFetchResponse
) -> dict[TopicPartition, CommittedOffset]:
    group = response.groups[0]
    raise_error(group.error_code, retriable=_FETCH_RETRIABLE)

    offsets = {}
    for topic in group.topics:
        for result in topic.partitions:
            raise_error(result.error_code, retriable=_FETCH_RETRIABLE)
            if result.committed_offset >= 0:
                offsets[TopicPartition(topic.name or names[topic.topic_id], result.partition_index)] = (
                    CommittedOffset(
                        result.committed_offset, result.committed_leader_epoch, result.metadata or ""
                    )
                )
    return offsets


def commit_offsets(
    group: str,
    offsets: Mapping[TopicPartition, CommittedOffset],
    *,
    generation: int = -1,
    member_id: str = "",
    instance_id: str | None = None,
    topic_ids: Mapping[str, bytes] | None = None,
) -> Call[dict[TopicPartition, ErrorCode]]:
    """Commit offsets as a group member, or on behalf of a group that has no members.

    Returns an error code for each partition. `topic_ids` maps topic names to ids, and prevents the offsets
    from being applied to a recreated topic.
    """
    ids = topic_ids or {}
    request = OffsetCommitRequest(
        group_id=group,
        generation_id_or_member_epoch=generation,
        member_id=member_id,
        group_instance_id=instance_id,
        topics=[
            OffsetCommitRequestTopic(
                name=topic,
                topic_id=ids.get(topic, _NO_TOPIC_ID),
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
    return Call(
        "offsetCommit", Coordinator(group), request, partial(_committed, _names_by_id(ids)), _version_max(ids)
    )


def _committed(names: Mapping[bytes, str], response: OffsetCommitResponse) -> dict[TopicPartition, ErrorCode]:
    outcome = {}
    for topic in response.topics:
        for result in topic.partitions:
            if error_code(result.error_code) in COORDINATOR_RETRIABLE:
                raise_error(result.error_code, retriable=COORDINATOR_RETRIABLE)
            partition = TopicPartition(topic.name or names[topic.topic_id], result.partition_index)
            outcome[partition] = error_code(result.error_code)
    return outcome


def delete_offsets(group: str, partitions: Sequence[TopicPartition]) -> Call[dict[TopicPartition, ErrorCode]]:
    """Delete committed offsets.

    Returns an error code for each partition. Raises ApiError for a group-level error.
    """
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
    return Call("offsetDelete", Coordinator(group), request, _read_delete_errors)


def _read_delete_errors(response: OffsetDeleteResponse) -> dict[TopicPartition, ErrorCode]:
    raise_error(response.error_code, retriable=COORDINATOR_RETRIABLE)
    return {
        TopicPartition(topic.name, result.partition_index): error_code(result.error_code)
        for topic in response.topics
        for result in topic.partitions
    }
