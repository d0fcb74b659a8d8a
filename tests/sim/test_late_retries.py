"""Tests that a new leader recognizes the retry of any batch that can still be in flight."""

import asyncio

import pytest

from ottla.client.core.admin.records import delete_records
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.server.core.log.producers.entry import BATCHES_KEPT
from ottla.sim.machine import SimMachine
from tests.server.core.log.a_log import an_idempotent_batch
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster, replica_at

pytestmark = pytest.mark.integration

_BY_NAME_VERSION = 12
_END = 2 * BATCHES_KEPT
_STORED = [(ErrorCode.NONE, offset) for offset in range(0, _END, 2)]


async def _send_all(cluster: SmallCluster) -> list[tuple[int, int]]:
    """Send the same five batches of two records, and return their errors and offsets."""
    results = []
    for sequence in range(0, _END, 2):
        batch = an_idempotent_batch(b"a", b"b", sequence=sequence, producer=7_000)
        data = PartitionProduceData(index=ORDERS.partition, records=bytes(batch))
        topic = TopicProduceData(name=ORDERS.topic, partition_data=[data])
        request = ProduceRequest(acks=1, timeout_ms=5_000, topic_data=[topic])
        response = await cluster.ask(cluster.brokers[0], request, _BY_NAME_VERSION)
        (result,) = response.responses[0].partition_responses
        results.append((result.error_code, result.base_offset))
    await asyncio.sleep(1)
    return results


async def _delete_before(cluster: SmallCluster, offset: int) -> None:
    deleted = await cluster.client.call(delete_records(cluster.brokers[0].config.node_id, {ORDERS: offset}))
    assert deleted[ORDERS] == (offset, ErrorCode.NONE)


async def _assert_that_retries_are_recognized_by(broker: SimMachine, cluster: SmallCluster) -> None:
    await asyncio.sleep(5)
    for other in cluster.brokers:
        if other is not broker:
            await other.stop()
    await asyncio.sleep(5)

    assert await _send_all(cluster) == _STORED
    assert replica_at(broker).log.log_end_offset == _END


def test_a_replica_that_has_restarted_recognizes_retries() -> None:
    async def check(cluster: SmallCluster) -> None:
        assert await _send_all(cluster) == _STORED
        follower = cluster.brokers[1]
        await follower.stop()
        await follower.start()

        await _assert_that_retries_are_recognized_by(follower, cluster)

    in_a_cluster(check)


@pytest.mark.parametrize("deleted_end", [_END, 4, 5], ids=["all", "two batches", "half of a batch"])
@pytest.mark.parametrize("has_crashed", [False, True], ids=["running", "after a power cut"])
def test_a_replica_that_missed_deleted_batches_recognizes_their_retries(
    deleted_end: int, has_crashed: bool
) -> None:
    async def check(cluster: SmallCluster) -> None:
        follower = cluster.brokers[1]
        await follower.stop()
        assert await _send_all(cluster) == _STORED
        await _delete_before(cluster, deleted_end)
        await follower.start()
        if has_crashed:
            await asyncio.sleep(5)
            follower.cut_power()
            await follower.start()

        await _assert_that_retries_are_recognized_by(follower, cluster)

    in_a_cluster(check)


@pytest.mark.parametrize("diverged", [12, _END], ids=["past the leader's log start", "exactly up to it"])
def test_a_replica_that_diverged_before_deleted_batches_recognizes_their_retries(diverged: int) -> None:
    async def check(cluster: SmallCluster) -> None:
        former, *others = cluster.brokers
        routes = [(former.host, other.host) for other in others]
        cluster.world.network.cut(routes)
        await cluster.produce(diverged, acks=1)
        former.kill()
        cluster.world.network.restore(routes)
        await asyncio.sleep(15)

        assert await _send_all(cluster) == _STORED
        await _delete_before(cluster, _END)
        await former.start()

        await _assert_that_retries_are_recognized_by(former, cluster)

    in_a_cluster(check)
