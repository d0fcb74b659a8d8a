"""Tests that a share group is deleted only after its stored state, so that stale state can't fence a new
group with the same id."""

import asyncio
from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.delete_groups_request import DeleteGroupsRequest
from ottla.protocol.wire.messages.share_group_heartbeat_request import ShareGroupHeartbeatRequest
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster

STATES_NEED_ALL_BROKERS = {
    "offsets.topic.num.partitions": "1",
    "offsets.topic.replication.factor": "3",
    "share.coordinator.state.topic.num.partitions": "1",
    "share.coordinator.state.topic.replication.factor": "3",
    "share.coordinator.state.topic.min.isr": "3",
}
DELETE = DeleteGroupsRequest(groups_names=["g"])


async def ask(cluster: SmallCluster, request: Message) -> Any:
    return await cluster.ask(await cluster.coordinator("g"), request)


async def join_and_leave(cluster: SmallCluster) -> list[int]:
    """Return the partitions that a new member gets."""
    request = ShareGroupHeartbeatRequest(group_id="g", member_id="m", subscribed_topic_names=[ORDERS.topic])
    joined = await ask(cluster, request)
    await ask(cluster, ShareGroupHeartbeatRequest(group_id="g", member_id="m", member_epoch=-1))
    return [index for topic in joined.assignment.topic_partitions for index in topic.partitions]


@pytest.mark.integration
def test_a_group_can_be_deleted_and_recreated_after_an_interrupted_deletion() -> None:
    async def check(cluster: SmallCluster) -> None:
        await ask(
            cluster, ShareGroupHeartbeatRequest(group_id="g", member_id="m", subscribed_topic_names=["x"])
        )
        assert await join_and_leave(cluster) == [0]
        stopped = cluster.brokers[-1]
        await stopped.stop()
        interrupted = await ask(cluster, DELETE)
        await stopped.start()
        await asyncio.sleep(5)
        repeated = await ask(cluster, DELETE)
        assert await join_and_leave(cluster) == [0]
        assert interrupted.results[0].error_code == ErrorCode.COORDINATOR_NOT_AVAILABLE
        assert repeated.results[0].error_code == ErrorCode.NONE

    in_a_cluster(check, STATES_NEED_ALL_BROKERS)
