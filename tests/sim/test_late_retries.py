"""Tests that a new leader recognizes the retry of any batch that can still be in flight."""

import asyncio

import pytest

from ottla.client.core.admin.configs import ConfigResource, ConfigResourceType, alter_configs
from ottla.client.core.admin.records import delete_records
from ottla.protocol.errors import ErrorCode
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.server.core.log.producers.entry import BATCHES_KEPT
from ottla.sim.machine import SimMachine
from tests.server.core.log.a_log import START_MS, values
from tests.sim.one_node import fetch_request
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster, replica_at
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration

_BY_NAME_VERSION = 12
_END = 2 * BATCHES_KEPT
_STORED = [(ErrorCode.NONE, offset) for offset in range(0, _END, 2)]


async def _send_all(cluster: SmallCluster) -> list[tuple[int, int]]:
    """Send the same five batches of two records, and return their errors and offsets."""
    results = []
    for sequence in range(0, _END, 2):
        records = [Record(delta, START_MS, b"key", b"value") for delta in range(2)]
        batch = build_batch(
            records, leader_epoch=-1, producer_id=7_000, producer_epoch=0, base_sequence=sequence
        )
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


async def _diverge_before_deleted_batches(cluster: SmallCluster, count: int) -> SimMachine:
    """Return a dead broker with `count` records of its own, where the others had the five batches."""
    former, *others = cluster.brokers
    routes = [(former.host, other.host) for other in others]
    cluster.world.network.cut(routes)
    await cluster.produce(count, acks=1)
    former.kill()
    cluster.world.network.restore(routes)
    await asyncio.sleep(15)

    assert await _send_all(cluster) == _STORED
    await _delete_before(cluster, _END)
    return former


@pytest.mark.parametrize("diverged", [12, _END], ids=["past the leader's log start", "exactly up to it"])
def test_a_replica_that_diverged_before_deleted_batches_recognizes_their_retries(diverged: int) -> None:
    async def check(cluster: SmallCluster) -> None:
        former = await _diverge_before_deleted_batches(cluster, diverged)
        await former.start()

        await _assert_that_retries_are_recognized_by(former, cluster)

    in_a_cluster(check)


def test_a_replica_that_diverged_up_to_the_log_start_joins_the_isr_only_after_emptying_its_log() -> None:
    async def check(cluster: SmallCluster) -> None:
        former = await _diverge_before_deleted_batches(cluster, _END)
        leader = replica_at(cluster.brokers[0]).leader
        assert leader is not None
        routes = [(former.host, cluster.brokers[0].host)]
        cluster.world.network.cut(routes)  # until the broker is unfenced, and so may join
        await former.start()
        await asyncio.sleep(5)
        cluster.world.network.restore(routes)

        await wait_until_async(lambda: former.config.node_id in leader.isr, interval_s=0.01)
        assert replica_at(former).log.log_start_offset == _END

    in_a_cluster(check)


def test_a_leader_repeats_its_log_start_to_a_follower_that_still_has_the_deleted_records() -> None:
    async def check(cluster: SmallCluster) -> None:
        former = await _diverge_before_deleted_batches(cluster, _END)
        request = fetch_request(_END, replica_id=former.config.node_id, session_epoch=0)
        request.topics[0].partitions[0].log_start_offset = 0

        for _ in range(3):
            response = await cluster.ask(cluster.brokers[0], request, _BY_NAME_VERSION)
            assert [topic.partitions[0].log_start_offset for topic in response.responses] == [_END]
            request.session_id, request.topics = response.session_id, []
            request.session_epoch += 1

    in_a_cluster(check)


def test_a_replica_that_catches_up_after_compaction_recognizes_retries() -> None:
    async def check(cluster: SmallCluster) -> None:
        topic = ConfigResource(ConfigResourceType.TOPIC, ORDERS.topic)
        await cluster.client.call(alter_configs(topic, {"cleanup.policy": "compact"}, []))
        leader, follower, _ = cluster.brokers
        await follower.stop()
        assert await _send_all(cluster) == _STORED

        log = replica_at(leader).log
        log.roll(leader.clock.now())
        await wait_until_async(lambda: len(values(log)) == 1, timeout_s=60)
        await follower.start()

        await _assert_that_retries_are_recognized_by(follower, cluster)

    in_a_cluster(check)
