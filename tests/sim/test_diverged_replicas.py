"""Tests for a diverged replica that returns after the leader has deleted the records at the diverging
offset."""

import asyncio

import pytest

from ottla.client.core.admin.records import delete_records
from ottla.client.producer import Producer
from ottla.protocol.errors import ErrorCode
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster, replica_at

pytestmark = pytest.mark.integration


async def _delete_all_records(cluster: SmallCluster) -> None:
    leader = cluster.brokers[0]
    end = replica_at(leader).log.log_end_offset
    deleted = await cluster.client.call(delete_records(leader.config.node_id, {ORDERS: end}))
    assert deleted[ORDERS] == (end, ErrorCode.NONE)


@pytest.mark.parametrize("diverged", [10, 1], ids=["past the leader's log start", "exactly up to it"])
def test_a_former_leader_forgets_a_transaction_whose_marker_was_deleted(diverged: int) -> None:
    async def check(cluster: SmallCluster) -> None:
        former, *others = cluster.brokers
        routes = [(former.host, other.host) for other in others]
        async with Producer(**cluster.members.settings("billing"), transactional_id="billing") as producer:
            producer.begin_transaction()
            await producer.send(ORDERS.topic, b"x")
            cluster.world.network.cut(routes)
            await cluster.produce(diverged, acks=1)
            former.kill()
            cluster.world.network.restore(routes)
            await producer.abort_transaction()
        await asyncio.sleep(5)
        await _delete_all_records(cluster)
        await former.start()
        await cluster.produce(6)
        await asyncio.sleep(5)
        for other in others:
            await other.stop()
        async with cluster.consumer(isolation_level="read_committed") as consumer, asyncio.timeout(30):
            assert len(await consumer.poll()) == 6

    in_a_cluster(check, {"transaction.state.log.num.partitions": "1"})


def test_a_follower_that_deleted_the_same_records_keeps_their_producer_state() -> None:
    async def check(cluster: SmallCluster) -> None:
        brokers = {broker.config.node_id: broker for broker in cluster.brokers}
        observer = cluster.brokers[0].running.replica
        assert observer is not None
        state = observer.metadata.image.topics.partition(*ORDERS)
        assert state is not None
        former, successor, follower = (brokers[replica] for replica in state.replicas)
        await cluster.produce(3)
        await _delete_all_records(cluster)
        cluster.world.network.cut([(former.host, successor.host)])
        await cluster.produce(1, acks=1)
        await asyncio.sleep(1)
        log = replica_at(follower).log
        assert log.log_end_offset == 4
        former.kill()
        await asyncio.sleep(5)
        assert (log.log_end_offset, len(list(log.producers()))) == (3, 1)

    in_a_cluster(check)
