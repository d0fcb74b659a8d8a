"""Requests with an unknown topic id, for every API that identifies topics by id."""

from collections.abc import Iterator
from typing import Any

from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import consumer_group_heartbeat_request as heartbeat
from ottla.protocol.wire.messages import delete_share_group_state_request as delete_state
from ottla.protocol.wire.messages import initialize_share_group_state_request as initialize_state
from ottla.protocol.wire.messages import offset_commit_request as commit
from ottla.protocol.wire.messages import offset_fetch_request as offsets
from ottla.protocol.wire.messages import read_share_group_state_request as read_state
from ottla.protocol.wire.messages import read_share_group_state_summary_request as summary
from ottla.protocol.wire.messages import share_acknowledge_request as acknowledge
from ottla.protocol.wire.messages import share_fetch_request as share
from ottla.protocol.wire.messages import txn_offset_commit_request as txn
from ottla.protocol.wire.messages import write_share_group_state_request as write_state
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest, DeleteTopicState
from ottla.protocol.wire.messages.fetch_request import FetchRequest, FetchTopic, ReplicaState
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from tests.system.differential.batches import batch
from tests.system.differential.permissions.mixed import Case
from tests.system.differential.recorder import UNKNOWN_ID
from tests.system.differential.sections.requests import fetch_partition

_ID = "another"
"""The group and transactional id that the neighbour may use, although it may use no existing topic."""
_Request = tuple[str, str, int, Message]
"""A description, the API, its version and the request."""


def cases() -> Iterator[Case]:
    """Yield the requests of clients that may use all topics, only the group, and nothing."""
    for kind, topic_id in (("zero", ZERO), ("unknown", UNKNOWN_ID)):
        for client in ("builder", "neighbour", "stranger"):
            for what, api, version, request in (
                *_topics(topic_id),
                *_offsets(topic_id),
                *_shares(topic_id, member_id=f"{kind}.{client}"),
                *_share_states(topic_id),
            ):
                yield Case(client, f"with the {kind} id{what}", api, version, request)


def _topics(topic_id: bytes) -> Iterator[_Request]:
    def fetch(**more: Any) -> FetchRequest:
        topic = FetchTopic(topic_id=topic_id, partitions=[fetch_partition(0)])
        return FetchRequest(max_wait_ms=0, max_bytes=9_999, session_epoch=-1, topics=[topic], **more)

    data = TopicProduceData(topic_id=topic_id, partition_data=[PartitionProduceData(records=batch("a"))])
    for what in ("", " again"):  # a repeat may take a fast path
        yield what, "produce", 13, ProduceRequest(acks=1, timeout_ms=10_000, topic_data=[data])
    for what, version in (("", 13), ("", 18), (" again", 18)):
        yield what, "fetch", version, fetch()
    yield " of a follower", "fetch", 18, fetch(replica_state=ReplicaState(replica_id=7))
    for what, name in (("", None), (" and an empty name", "")):
        topics = [MetadataRequestTopic(name=name, topic_id=topic_id)]
        for version in (10, 12, 13):
            yield what, "metadata", version, MetadataRequest(topics=topics, allow_auto_topic_creation=False)
        deleted = [DeleteTopicState(name=name, topic_id=topic_id)]
        yield what, "delete_topics", 6, DeleteTopicsRequest(topics=deleted, timeout_ms=10_000)


def _offsets(topic_id: bytes) -> Iterator[_Request]:
    committed = commit.OffsetCommitRequestTopic(
        topic_id=topic_id, partitions=[commit.OffsetCommitRequestPartition()]
    )
    yield "", "offset_commit", 10, commit.OffsetCommitRequest(group_id=_ID, topics=[committed])
    topic = txn.TxnOffsetCommitRequestTopic(
        topic_id=topic_id, partitions=[txn.TxnOffsetCommitRequestPartition()]
    )
    request = txn.TxnOffsetCommitRequest(transactional_id=_ID, group_id=_ID, topics=[topic])
    yield "", "txn_offset_commit", 6, request
    fetched = offsets.OffsetFetchRequestTopics(topic_id=topic_id, partition_indexes=[0])
    group = offsets.OffsetFetchRequestGroup(group_id=_ID, topics=[fetched])
    yield "", "offset_fetch", 10, offsets.OffsetFetchRequest(groups=[group])
    owned = [heartbeat.TopicPartitions(topic_id=topic_id, partitions=[0])]
    beat = heartbeat.ConsumerGroupHeartbeatRequest(
        group_id=_ID, member_id="m", rebalance_timeout_ms=1_000, topic_partitions=owned
    )
    yield "", "consumer_group_heartbeat", 1, beat


def _shares(topic_id: bytes, member_id: str) -> Iterator[_Request]:
    def fetch(epoch: int, *batches: share.AcknowledgementBatch) -> share.ShareFetchRequest:
        partition = share.FetchPartition(acknowledgement_batches=list(batches))
        return share.ShareFetchRequest(
            group_id=_ID,
            member_id=member_id,
            share_session_epoch=epoch,
            max_records=1,
            batch_size=1,
            topics=[share.FetchTopic(topic_id=topic_id, partitions=[partition])],
        )

    yield "", "share_fetch", 2, fetch(0)
    yield " that acknowledges", "share_fetch", 2, fetch(1, share.AcknowledgementBatch(acknowledge_types=[1]))
    accepted = acknowledge.AcknowledgePartition(
        acknowledgement_batches=[acknowledge.AcknowledgementBatch(acknowledge_types=[1])]
    )
    request = acknowledge.ShareAcknowledgeRequest(
        group_id=_ID,
        member_id=member_id,
        share_session_epoch=2,
        topics=[acknowledge.AcknowledgeTopic(topic_id=topic_id, partitions=[accepted])],
    )
    yield "", "share_acknowledge", 2, request


def _share_states(topic_id: bytes) -> Iterator[_Request]:
    apis: list[tuple[str, Any, Any, Any]] = [
        (
            "initialize_{}",
            initialize_state.InitializeShareGroupStateRequest,
            initialize_state.InitializeStateData,
            initialize_state,
        ),
        ("read_{}", read_state.ReadShareGroupStateRequest, read_state.ReadStateData, read_state),
        ("read_{}_summary", summary.ReadShareGroupStateSummaryRequest, summary.ReadStateSummaryData, summary),
        ("write_{}", write_state.WriteShareGroupStateRequest, write_state.WriteStateData, write_state),
        ("delete_{}", delete_state.DeleteShareGroupStateRequest, delete_state.DeleteStateData, delete_state),
    ]
    for name, request_class, topic_class, module in apis:
        topic = topic_class(topic_id=topic_id, partitions=[module.PartitionData()])
        yield "", name.format("share_group_state"), 0, request_class(group_id=_ID, topics=[topic])
