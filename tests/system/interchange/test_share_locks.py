"""Tests that records stay locked for a share consumer when its coordinators move to the other system.

One broker coordinates the group and stores its delivery state. The other one leads the partition, and
remembers which consumer has which record.
"""

from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from ottla.protocol.wire.messages.share_acknowledge_request import (
    AcknowledgementBatch,
    AcknowledgePartition,
    AcknowledgeTopic,
    ShareAcknowledgeRequest,
)
from ottla.protocol.wire.messages.share_fetch_request import FetchPartition, FetchTopic, ShareFetchRequest
from tests.support.nodes.our_cluster import our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.waiting import wait_until
from tests.system.interchange.random_directories.broker import GROUP, Broker
from tests.system.interchange.random_directories.groups import HEARTBEATS

pytestmark = pytest.mark.needs("kafka")
OURS, APACHE = 1, 2
ACCEPT, RELEASE = 1, 2
TIMEOUT_S = 60
PROPERTIES = {
    "broker.session.timeout.ms": "3000",
    "broker.heartbeat.interval.ms": "500",
    "share.coordinator.state.topic.num.partitions": "3",
}


@pytest.mark.slow
@pytest.mark.parametrize(("coordinator", "leader"), [(OURS, APACHE), (APACHE, OURS)], ids=["ours", "apache"])
def test_record_locks_survive_a_coordinator_failover(tmp_path: Path, coordinator: int, leader: int) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=2, apache={APACHE}, properties=PROPERTIES) as cluster:
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
        names = ("__consumer_offsets", "__share_group_state")
        topics = [NewTopic(name, 3, replica_assignment=[[coordinator, leader]] * 3) for name in names]
        topics.append(NewTopic("t", 1, replica_assignment=[[leader, coordinator]]))
        for created in admin.create_topics(topics).values():
            created.result(TIMEOUT_S)
        Replicated(cluster.bootstrap, "t").produce(range(3))
        with closing(Broker(cluster.nodes[leader].port)) as broker, closing(Broker(broker.port)) as other:
            broker.alter(GROUP, "g", "share.auto.offset.reset", "earliest")
            with closing(Broker(cluster.nodes[coordinator].port)) as first:
                wait_until(lambda: is_member(first, "a"), "a member")
            a, b = Consumer(broker, "a"), Consumer(other, "b")
            wait_until(a.fetch, "three records", equals=[0, 1, 2])
            a.acknowledge(0, ACCEPT)
            cluster.nodes[coordinator].stop()
            wait_until(lambda: is_member(broker, "b"), "the new coordinator")
            assert b.fetch() == []
            a.acknowledge(1, ACCEPT)
            a.acknowledge(2, RELEASE)
            wait_until(b.fetch, "the released record", equals=[2])


def is_member(broker: Broker, member: str) -> bool:
    """Join the group. Returns whether the coordinator has accepted the member."""
    return bool(HEARTBEATS["share"](broker, "g", member, "t")(0).error_code == 0)


class Consumer:
    """A consumer with its own connection to the leader of the partition."""

    def __init__(self, broker: Broker, member: str) -> None:
        self._broker, self._member, self._epoch = broker, member, 0
        self._topic_id = broker.topic_id("t")

    def fetch(self) -> list[int]:
        """Return the offsets of the records that the consumer gets."""
        request = ShareFetchRequest(
            group_id="g",
            member_id=self._member,
            share_session_epoch=self._next_epoch(),
            max_wait_ms=300,
            min_bytes=1,
            max_records=10,
            batch_size=10,
            topics=[FetchTopic(topic_id=self._topic_id, partitions=[FetchPartition()])],
        )
        responses = self._broker.ask("share_fetch", 1, request).responses
        acquired = [
            each
            for topic in responses
            for partition in topic.partitions
            for each in partition.acquired_records
        ]
        return [offset for each in acquired for offset in range(each.first_offset, each.last_offset + 1)]

    def acknowledge(self, offset: int, type_: int) -> None:
        batch = AcknowledgementBatch(first_offset=offset, last_offset=offset, acknowledge_types=[type_])
        partitions = [AcknowledgePartition(acknowledgement_batches=[batch])]
        request = ShareAcknowledgeRequest(
            group_id="g",
            member_id=self._member,
            share_session_epoch=self._next_epoch(),
            topics=[AcknowledgeTopic(topic_id=self._topic_id, partitions=partitions)],
        )
        response: Any = self._broker.ask("share_acknowledge", 1, request)
        assert [each.error_code for topic in response.responses for each in topic.partitions] == [0], response

    def _next_epoch(self) -> int:
        self._epoch += 1
        return self._epoch - 1
