"""Tests for the heartbeats that initialize a share group's partitions."""

import asyncio

import pytest

from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.protocol.wire.messages.describe_share_group_offsets_request import (
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsRequestGroup,
)
from ottla.protocol.wire.messages.share_group_heartbeat_request import ShareGroupHeartbeatRequest
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster
from tests.sim.test_deleted_share_groups import ask

pytestmark = pytest.mark.integration

ONE_REPLICA_OF_EACH_STATE = {
    "offsets.topic.num.partitions": "1",
    "offsets.topic.replication.factor": "3",
    "share.coordinator.state.topic.num.partitions": "3",
    "share.coordinator.state.topic.replication.factor": "1",
    "share.coordinator.state.topic.min.isr": "1",
}


async def create(cluster: SmallCluster, name: str) -> None:
    topic = CreatableTopic(name=name, num_partitions=6, replication_factor=3)
    await ask(cluster, CreateTopicsRequest(topics=[topic], timeout_ms=5_000))
    await asyncio.sleep(0.2)


def join(topic: str, member_id: str = "m") -> ShareGroupHeartbeatRequest:
    return ShareGroupHeartbeatRequest(group_id="g", member_id=member_id, subscribed_topic_names=[topic])


def test_partitions_that_are_initialized_late_do_not_start_from_the_earliest_offset() -> None:
    async def check(cluster: SmallCluster) -> None:
        await create(cluster, "jobs")
        await ask(cluster, join(ORDERS.topic))
        stopped = cluster.brokers[-1]
        await stopped.stop()
        await ask(cluster, join("jobs"))
        await stopped.start()
        await asyncio.sleep(35)
        await ask(cluster, join("jobs"))
        group = DescribeShareGroupOffsetsRequestGroup(group_id="g", topics=None)
        (described,) = (await ask(cluster, DescribeShareGroupOffsetsRequest(groups=[group]))).groups
        (jobs,) = [each for each in described.topics if each.topic_name == "jobs"]
        assert [each.start_offset for each in jobs.partitions] == [-1] * 6

    in_a_cluster(check, ONE_REPLICA_OF_EACH_STATE)


def test_a_member_that_initializes_partitions_receives_its_new_assignment() -> None:
    async def check(cluster: SmallCluster) -> None:
        await ask(cluster, join(ORDERS.topic, member_id="n"))
        joined = await ask(cluster, join("jobs"))
        await create(cluster, "jobs")
        await asyncio.sleep(11)
        await ask(cluster, join("later", member_id="n"))  # assigns `jobs` to the other member
        await create(cluster, "later")
        request = ShareGroupHeartbeatRequest(group_id="g", member_id="m", member_epoch=joined.member_epoch)
        (topic,) = (await ask(cluster, request)).assignment.topic_partitions
        assert len(topic.partitions) == 6

    in_a_cluster(check, ONE_REPLICA_OF_EACH_STATE | {"group.share.assignment.interval.ms": "10000"})
