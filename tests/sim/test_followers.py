"""Tests for client requests served by followers."""

import asyncio

import pytest

from ottla.client.core.admin.records import delete_records
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from ottla.protocol.wire.messages.offset_for_leader_epoch_request import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from ottla.server.core.replication.config import RACK_AWARE
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster, replica_at

pytestmark = pytest.mark.integration


def test_a_consumer_reading_from_a_follower_gets_new_records_immediately() -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.produce(1)
        async with cluster.consumer(client_rack=cluster.brokers[1].host) as consumer:
            assert len(await consumer.poll(timeout_ms=5_000)) == 1
            for _ in range(3):
                assert not await consumer.poll(timeout_ms=1_100)
                await cluster.produce(1)
                assert len(await consumer.poll(timeout_ms=100)) == 1

    in_a_cluster(check, {"replica.selector.class": RACK_AWARE})


def test_a_follower_that_missed_a_mid_batch_deletion_adopts_the_leader_log_start() -> None:
    async def check(cluster: SmallCluster) -> None:
        leader, follower, _ = cluster.brokers
        await follower.stop()
        await cluster.produce(5)
        await cluster.client.call(delete_records(leader.config.node_id, {ORDERS: 3}))
        await follower.start()
        await asyncio.sleep(2)
        log = replica_at(follower).log
        assert (log.log_start_offset, log.log_end_offset) == (3, 5)

    in_a_cluster(check)


@pytest.mark.parametrize(
    ("epoch", "error"),
    [
        (0, ErrorCode.FENCED_LEADER_EPOCH),
        (1, ErrorCode.NOT_LEADER_OR_FOLLOWER),
        (2, ErrorCode.UNKNOWN_LEADER_EPOCH),
    ],
)
def test_a_follower_validates_the_leader_epoch_before_an_offset_lookup(epoch: int, error: ErrorCode) -> None:
    by_time = ListOffsetsTopic(
        name=ORDERS.topic, partitions=[ListOffsetsPartition(current_leader_epoch=epoch)]
    )
    by_epoch = OffsetForLeaderTopic(
        topic=ORDERS.topic, partitions=[OffsetForLeaderPartition(current_leader_epoch=epoch)]
    )

    async def check(cluster: SmallCluster) -> None:
        await cluster.brokers[0].stop()
        for request in (
            ListOffsetsRequest(replica_id=-1, topics=[by_time]),
            OffsetForLeaderEpochRequest(topics=[by_epoch]),
        ):
            response = await cluster.ask(cluster.brokers[1], request)
            assert response.topics[0].partitions[0].error_code == error

    in_a_cluster(check)
