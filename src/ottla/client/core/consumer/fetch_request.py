"""Builds a consumer's Fetch requests."""

from collections.abc import Mapping

from ottla.client.core.cluster_view import ClusterView
from ottla.client.core.consumer.fetch_session import FetchSession, Position
from ottla.client.core.consumer.protocol import by_topic
from ottla.client.core.consumer.settings import ConsumerSettings
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.fetch_request import (
    FetchPartition,
    FetchRequest,
    FetchTopic,
    ForgottenTopic,
)


def fetch_request(
    session: FetchSession,
    wanted: Mapping[TopicPartition, Position],
    settings: ConsumerSettings,
    view: ClusterView,
    *,
    read_committed: bool,
) -> FetchRequest:
    """Update `session` to fetch exactly `wanted`, and return its next request."""
    changed, forgotten = ([], []) if session.is_closed else session.update(wanted)
    topics = [
        FetchTopic(
            topic=topic,
            topic_id=view.topic_id(topic),
            partitions=[
                _partition(index, wanted[TopicPartition(topic, index)], settings) for index in indexes
            ],
        )
        for topic, indexes in by_topic(changed).items()
    ]
    return FetchRequest(
        max_wait_ms=0 if session.is_closed else settings.fetch_max_wait_ms,
        min_bytes=settings.fetch_min_bytes,
        max_bytes=settings.fetch_max_bytes,
        isolation_level=int(read_committed),
        session_id=session.id,
        session_epoch=session.epoch,
        rack_id=settings.client_rack,
        topics=topics,
        forgotten_topics_data=[
            ForgottenTopic(topic=topic, topic_id=view.topic_id(topic), partitions=indexes)
            for topic, indexes in by_topic(forgotten).items()
        ],
    )


def _partition(index: int, position: Position, settings: ConsumerSettings) -> FetchPartition:
    return FetchPartition(
        partition=index,
        current_leader_epoch=position.leader_epoch,
        fetch_offset=position.offset,
        last_fetched_epoch=position.last_fetched_epoch,
        partition_max_bytes=settings.max_partition_fetch_bytes,
    )
