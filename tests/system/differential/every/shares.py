"""Requests from share group members, and share state requests from brokers."""

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import (
    delete_share_group_state_request,
    initialize_share_group_state_request,
    read_share_group_state_request,
    read_share_group_state_summary_request,
    write_share_group_state_request,
)
from ottla.protocol.wire.messages.alter_share_group_offsets_request import (
    AlterShareGroupOffsetsRequest,
    AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
)
from ottla.protocol.wire.messages.delete_share_group_offsets_request import (
    DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsRequestTopic,
)
from ottla.protocol.wire.messages.delete_share_group_state_request import (
    DeleteShareGroupStateRequest,
    DeleteStateData,
)
from ottla.protocol.wire.messages.describe_share_group_offsets_request import (
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsRequestGroup,
    DescribeShareGroupOffsetsRequestTopic,
)
from ottla.protocol.wire.messages.initialize_share_group_state_request import (
    InitializeShareGroupStateRequest,
    InitializeStateData,
)
from ottla.protocol.wire.messages.read_share_group_state_request import (
    ReadShareGroupStateRequest,
    ReadStateData,
)
from ottla.protocol.wire.messages.read_share_group_state_summary_request import (
    ReadShareGroupStateSummaryRequest,
    ReadStateSummaryData,
)
from ottla.protocol.wire.messages.share_acknowledge_request import (
    AcknowledgePartition,
    AcknowledgeTopic,
    ShareAcknowledgeRequest,
)
from ottla.protocol.wire.messages.share_fetch_request import FetchPartition, FetchTopic, ShareFetchRequest
from ottla.protocol.wire.messages.share_group_describe_request import ShareGroupDescribeRequest
from ottla.protocol.wire.messages.share_group_heartbeat_request import ShareGroupHeartbeatRequest
from ottla.protocol.wire.messages.write_share_group_state_request import (
    StateBatch,
    WriteShareGroupStateRequest,
    WriteStateData,
)
from tests.support.waiting import wait_until
from tests.system.differential.every.resources import TOPIC, Examples, Resources

_ACKNOWLEDGED = 2


def delete_share_group_state(resources: Resources) -> Examples:
    group = _initialized(resources, "state.deleted")

    def of(partition: int, group_id: str = group) -> DeleteShareGroupStateRequest:
        data = delete_share_group_state_request.PartitionData(partition=partition)
        topic = DeleteStateData(topic_id=resources.topic_id, partitions=[data])
        return DeleteShareGroupStateRequest(group_id=group_id, topics=[topic])

    return Examples(of(0), of(0, "absent"), of(9))


def initialize_share_group_state(resources: Resources) -> Examples:
    group = _initialized(resources, "state.initialized")
    return Examples(
        _initialize(resources, group), _initialize(resources, ""), _initialize(resources, group, -1)
    )


def read_share_group_state(resources: Resources) -> Examples:
    group = _initialized(resources, "state.read")

    def of(group_id: str, leader_epoch: int = 3) -> ReadShareGroupStateRequest:
        data = read_share_group_state_request.PartitionData(leader_epoch=leader_epoch)
        topic = ReadStateData(topic_id=resources.topic_id, partitions=[data])
        return ReadShareGroupStateRequest(group_id=group_id, topics=[topic])

    return Examples(of(group), of("absent"), of(group, 2))


def read_share_group_state_summary(resources: Resources) -> Examples:
    group = _initialized(resources, "state.summary")

    def of(group_id: str, partition: int = 0) -> ReadShareGroupStateSummaryRequest:
        data = read_share_group_state_summary_request.PartitionData(partition=partition)
        topic = ReadStateSummaryData(topic_id=resources.topic_id, partitions=[data])
        return ReadShareGroupStateSummaryRequest(group_id=group_id, topics=[topic])

    return Examples(of(group), of("absent"), of(group, 9))


def write_share_group_state(resources: Resources) -> Examples:
    group = _initialized(resources, "state.written")

    def of(group_id: str, state_epoch: int = 1) -> WriteShareGroupStateRequest:
        batch = StateBatch(first_offset=1, last_offset=2, delivery_state=_ACKNOWLEDGED, delivery_count=1)
        data = write_share_group_state_request.PartitionData(
            state_epoch=state_epoch, delivery_complete_count=2, state_batches=[batch]
        )
        topic = WriteStateData(topic_id=resources.topic_id, partitions=[data])
        return WriteShareGroupStateRequest(group_id=group_id, topics=[topic])

    return Examples(of(group), of("absent"), of(group, 0))


def _initialized(resources: Resources, name: str) -> str:
    """Return a share group that starts at the first offset, with state epoch 1."""
    group = resources.unique_name(name)
    request = _initialize(resources, group)

    def is_initialized() -> bool:
        response = resources.recorder.send("initialize_share_group_state", 0, request)
        return not response.results[0].partitions[0].error_code

    wait_until(is_initialized)  # the coordinator may still be loading
    return group


def _initialize(resources: Resources, group: str, state_epoch: int = 1) -> InitializeShareGroupStateRequest:
    data = initialize_share_group_state_request.PartitionData(state_epoch=state_epoch)
    topic = InitializeStateData(topic_id=resources.topic_id, partitions=[data])
    return InitializeShareGroupStateRequest(group_id=group, topics=[topic])


def share_group_heartbeat(resources: Resources) -> Examples:
    def of(member_id: str, epoch: int = 0) -> ShareGroupHeartbeatRequest:
        return ShareGroupHeartbeatRequest(
            group_id=resources.unique_name("sharing"),
            member_id=member_id,
            member_epoch=epoch,
            subscribed_topic_names=[TOPIC],
        )

    return Examples(of("m"), of(""), of("m", 9))


def share_group_describe(resources: Resources) -> Examples:
    return Examples(*(ShareGroupDescribeRequest(group_ids=names) for names in (["g"], [], ["absent", ""])))


def share_fetch(resources: Resources) -> Examples:
    group = _initialized(resources, "share.fetched")

    def of(partition: int = 0, epoch: int = 0) -> ShareFetchRequest:
        partitions = [FetchPartition(partition_index=partition)]
        return ShareFetchRequest(
            group_id=group,
            member_id="m",
            share_session_epoch=epoch,
            max_wait_ms=5_000,
            min_bytes=1,
            max_records=1,
            batch_size=1,
            topics=[FetchTopic(topic_id=resources.topic_id, partitions=partitions)],
        )

    return Examples(of(), of(partition=9), of(epoch=9))


def share_acknowledge(resources: Resources) -> Examples:
    def of(group: str, epoch: int = 1) -> ShareAcknowledgeRequest:
        topic = AcknowledgeTopic(topic_id=resources.topic_id, partitions=[AcknowledgePartition()])
        return ShareAcknowledgeRequest(
            group_id=group, member_id="m", share_session_epoch=epoch, topics=[topic]
        )

    return Examples(of("g"), of(""), of("g", 0))


def describe_share_group_offsets(resources: Resources) -> Examples:
    def of(group: str, topics: list[DescribeShareGroupOffsetsRequestTopic] | None) -> Message:
        named = DescribeShareGroupOffsetsRequestGroup(group_id=group, topics=topics)
        return DescribeShareGroupOffsetsRequest(groups=[named])

    topic = DescribeShareGroupOffsetsRequestTopic(topic_name=TOPIC, partitions=[0])
    return Examples(of("g", [topic]), of("g", None), of("", []))


def alter_share_group_offsets(resources: Resources) -> Examples:
    partitions = [AlterShareGroupOffsetsRequestPartition(start_offset=1)]
    topics = [AlterShareGroupOffsetsRequestTopic(topic_name=TOPIC, partitions=partitions)]
    requests = [AlterShareGroupOffsetsRequest(group_id=group, topics=topics) for group in ("g", "h", "")]
    return Examples(*requests)


def delete_share_group_offsets(resources: Resources) -> Examples:
    topics = [DeleteShareGroupOffsetsRequestTopic(topic_name=TOPIC)]
    requests = [DeleteShareGroupOffsetsRequest(group_id=group, topics=topics) for group in ("g", "h", "")]
    return Examples(*requests)
