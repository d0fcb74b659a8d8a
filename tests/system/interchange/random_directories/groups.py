"""Requests from consumer, share and streams group members."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, Final

from ottla.protocol.wire.messages.consumer_group_heartbeat_request import ConsumerGroupHeartbeatRequest
from ottla.protocol.wire.messages.share_fetch_request import FetchPartition, FetchTopic, ShareFetchRequest
from ottla.protocol.wire.messages.share_group_heartbeat_request import ShareGroupHeartbeatRequest
from ottla.protocol.wire.messages.streams_group_heartbeat_request import (
    StreamsGroupHeartbeatRequest,
    Subtopology,
    Topology,
)
from tests.system.differential.recorder import ConnectionClosed
from tests.system.interchange.random_directories.broker import Broker

_JOINS, _LEAVES = 0, -1
Heartbeat = Callable[[int], Any]
"""Sends a heartbeat with this member epoch and returns the response."""


def join(kind: str, broker: Broker, group: str, member: str, topic: str, *, leaves: bool) -> None:
    """Join a group. Then leave it, or stop without leaving it."""
    heartbeat = HEARTBEATS[kind](broker, group, member, topic)
    joined = heartbeat(_JOINS)
    assert joined.error_code == 0, joined
    if kind == "share":
        _acquire(broker.port, group, member, topic)
    heartbeat(_LEAVES if leaves else joined.member_epoch)


def _consumer(broker: Broker, group: str, member: str, topic: str) -> Heartbeat:
    return lambda epoch: broker.ask(
        "consumer_group_heartbeat",
        1,
        ConsumerGroupHeartbeatRequest(
            group_id=group,
            member_id=member,
            member_epoch=epoch,
            rebalance_timeout_ms=300_000,
            subscribed_topic_names=[topic],
            topic_partitions=[],
        ),
    )


def _share(broker: Broker, group: str, member: str, topic: str) -> Heartbeat:
    return lambda epoch: broker.ask(
        "share_group_heartbeat",
        1,
        ShareGroupHeartbeatRequest(
            group_id=group, member_id=member, member_epoch=epoch, subscribed_topic_names=[topic]
        ),
    )


def _streams(broker: Broker, group: str, member: str, topic: str) -> Heartbeat:
    subtopology = Subtopology(
        subtopology_id="0",
        source_topics=[topic],
        source_topic_regex=[],
        state_changelog_topics=[],
        repartition_sink_topics=[],
        repartition_source_topics=[],
        copartition_groups=[],
    )
    return lambda epoch: broker.ask(
        "streams_group_heartbeat",
        0,
        StreamsGroupHeartbeatRequest(
            group_id=group,
            member_id=member,
            member_epoch=epoch,
            rebalance_timeout_ms=300_000,
            topology=Topology(epoch=0, subtopologies=[subtopology]) if epoch == _JOINS else None,
            active_tasks=[],
            standby_tasks=[],
            warmup_tasks=[],
            process_id="process",
            client_tags=[],
        ),
    )


HEARTBEATS: Final[Mapping[str, Callable[[Broker, str, str, str], Heartbeat]]] = {
    "consumer": _consumer,
    "share": _share,
    "streams": _streams,
}
"""By kind of group: a function of broker, group, member and topic."""


def _acquire(port: int, group: str, member: str, topic: str) -> None:
    """Fetch once, so that Kafka writes the state of the share group.

    Over a connection of its own: Kafka 4.4.0 may close it, if the topic was deleted and created again.
    """
    broker = Broker(port)
    partition = FetchPartition(partition_index=0, acknowledgement_batches=[])
    request = ShareFetchRequest(
        group_id=group,
        member_id=member,
        share_session_epoch=0,
        max_wait_ms=100,
        min_bytes=1,
        max_bytes=1_000_000,
        max_records=10,
        batch_size=10,
        topics=[FetchTopic(topic_id=broker.topic_id(topic), partitions=[partition])],
        forgotten_topics_data=[],
    )
    with suppress(ConnectionClosed):
        broker.ask("share_fetch", 1, request)
    broker.close()
