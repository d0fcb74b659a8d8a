"""Tests that groups keep their members, epochs and offsets when their coordinator moves between Ottla and
Apache Kafka.

The tests cover every group type and state. The members continue with the new coordinator.
"""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.consumer_group_describe_request import ConsumerGroupDescribeRequest
from ottla.protocol.wire.messages.offset_commit_request import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from ottla.protocol.wire.messages.share_group_describe_request import ShareGroupDescribeRequest
from ottla.protocol.wire.messages.streams_group_describe_request import StreamsGroupDescribeRequest
from tests.support.nodes.our_cluster import OurCluster, our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.waiting import wait_until
from tests.system.interchange.moving_tasks import MovingTasks
from tests.system.interchange.random_directories.broker import Broker
from tests.system.interchange.random_directories.groups import HEARTBEATS

pytestmark = pytest.mark.needs("kafka")
OURS, APACHE = 1, 2
JOINS, LEAVES = 0, -1
TIMEOUT_S = 60
PROPERTIES = {
    "broker.session.timeout.ms": "3000",
    "broker.heartbeat.interval.ms": "500",
    "group.consumer.assignment.interval.ms": "0",
    "group.streams.assignment.interval.ms": "0",
    "group.streams.initial.rebalance.delay.ms": "0",
    "share.coordinator.state.topic.replication.factor": "2",
    "share.coordinator.state.topic.num.partitions": "3",
}
DESCRIBE = {
    "consumer": ConsumerGroupDescribeRequest,
    "share": ShareGroupDescribeRequest,
    "streams": StreamsGroupDescribeRequest,
}
STATES = {"consumer": ("Empty", "Stable", "Reconciling"), "share": ("Empty", "Stable")}
STATES["streams"] = (*STATES["consumer"], "NotReady")


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[OurCluster]:
    with our_cluster(tmp_path, controllers=1, brokers=2, apache={APACHE}, properties=PROPERTIES) as cluster:
        compacted = {"cleanup.policy": "compact"}
        topics = [
            NewTopic("t", 4, replica_assignment=[[OURS, APACHE]] * 4),
            NewTopic("changelog", 4, replica_assignment=[[OURS, APACHE]] * 4),
            NewTopic("__consumer_offsets", 3, replica_assignment=[[OURS, APACHE]] * 3, config=compacted),
        ]
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
        for created in admin.create_topics(topics).values():
            created.result(TIMEOUT_S)
        yield cluster


@pytest.mark.slow
def test_groups_move_from_ottla_to_apache_kafka_and_back(cluster: OurCluster) -> None:
    move_groups(cluster, OURS, APACHE)
    cluster.start_stopped()
    offsets = [Replicated(cluster.bootstrap, "__consumer_offsets", index) for index in range(3)]
    wait_until(lambda: all(each.isr == [OURS, APACHE] for each in offsets), "a full ISR")
    move_groups(cluster, APACHE, OURS)


def move_groups(cluster: OurCluster, old: int, new: int) -> None:
    """Create groups on one broker and stop it. The other one must continue with the same groups."""
    with closing(Broker(cluster.nodes[old].port)) as broker:
        groups = Groups(broker, f"of-{old}")
        before = groups.described(broker)
        moving = MovingTasks(f"moving-of-{old}")
        warmups = 2 if old == OURS else 0
        assert moving.beat(broker, is_restored=False) == [[4, 0, 0], [0, 0, warmups]]
        moving.beat(broker, is_restored=False)
    cluster.nodes[old].stop()
    with closing(Broker(cluster.nodes[new].port)) as broker:
        wait_until(lambda: groups.are_served(broker), "the new coordinator")
        assert groups.described(broker) == before
        groups.check_offsets(broker)
        groups.settle(broker)
        wait_until(lambda: moving.beat(broker, is_restored=True), "balanced tasks", equals=[[2, 0, 0]] * 2)


class Groups:
    """One group of each kind in each state, and its members."""

    def __init__(self, broker: Broker, suffix: str) -> None:
        self.states = {
            f"{kind}-{state}-{suffix}": state for kind, states in STATES.items() for state in states
        }
        self._members: dict[tuple[str, str], int] = {}
        """Epochs by group and member."""
        wait_until(lambda: self.are_served(broker), "the coordinator")
        for name, state in self.states.items():
            self._create(broker, name, state)
        self._committed = {name for name, state in self.states.items() if self._can_commit(name, state)}
        for name in self._committed:
            self._commit(broker, name)
        wait_until(lambda: self._states(broker) == self.states, "the states of the groups")

    def are_served(self, broker: Broker) -> bool:
        served = (0, ErrorCode.GROUP_ID_NOT_FOUND)
        return all(group.error_code in served for group in self.described(broker).values())

    def described(self, broker: Broker) -> dict[str, Any]:
        found = {}
        for kind, request in DESCRIBE.items():
            names = [name for name in self.states if name.startswith(kind)]
            response = broker.ask(f"{kind}_group_describe", 1, request(group_ids=names))
            for group in response.groups:
                group.members.sort(key=lambda member: member.member_id)
                found[group.group_id] = group
        return found

    def check_offsets(self, broker: Broker) -> None:
        for group in broker.committed(sorted(self._committed)):
            assert group.topics[0].partitions[0].committed_offset == 7, group

    def settle(self, broker: Broker) -> None:
        """Let all members send heartbeats. None must join again, and all get their partitions."""
        stable = {name: "Stable" if state == "Reconciling" else state for name, state in self.states.items()}

        def is_settled() -> bool:
            for name, member in self._members:
                self._beat(broker, name, member)
            return self._states(broker) == stable

        wait_until(is_settled, "stable groups")

    def _states(self, broker: Broker) -> dict[str, str]:
        return {name: group.group_state for name, group in self.described(broker).items()}

    def _create(self, broker: Broker, name: str, state: str) -> None:
        self._members[name, "a"] = JOINS
        self._beat(broker, name, "a")
        if state == "Reconciling":
            self._members[name, "b"] = JOINS
            self._beat(broker, name, "b")
        if state == "Empty":
            self._members[name, "a"] = LEAVES
            self._beat(broker, name, "a")
            del self._members[name, "a"]

    def _beat(self, broker: Broker, name: str, member: str) -> None:
        topic = "absent" if "NotReady" in name else "t"
        heartbeat = HEARTBEATS[name.split("-")[0]](broker, name, member, topic)
        response = heartbeat(self._members[name, member])
        assert response.error_code == 0, response
        self._members[name, member] = response.member_epoch

    def _can_commit(self, name: str, state: str) -> bool:
        return state == "Stable" and not name.startswith("share")

    def _commit(self, broker: Broker, name: str) -> None:
        partitions = [OffsetCommitRequestPartition(partition_index=0, committed_offset=7)]
        request = OffsetCommitRequest(
            group_id=name,
            generation_id_or_member_epoch=self._members[name, "a"],
            member_id="a",
            topics=[OffsetCommitRequestTopic(name="t", partitions=partitions)],
        )
        response = broker.ask("offset_commit", 9, request)
        assert response.topics[0].partitions[0].error_code == 0, response
