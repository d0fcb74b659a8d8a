"""Tests that a broker never sends a damaged batch to a consumer, and that it reports the damage."""

import asyncio
import logging
from itertools import pairwise

import pytest

from ottla.client.consumer import Consumer
from ottla.client.core.admin.records import delete_records
from ottla.client.producer import Producer
from ottla.client.share_consumer import ShareConsumer
from ottla.overview.cluster.diagnosis import diagnose
from ottla.overview.cluster.findings import findings
from ottla.overview.findings import Severity
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.records.batch import MAGIC_AT, batches
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.server.core.log.segments import verification
from ottla.server.node.monitoring import partitions as partition_metrics
from ottla.server.node.monitoring.slices import Slices
from ottla.sim.checkers.whole_node import broker_of
from ottla.sim.machine import SimMachine
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster, replica_at

pytestmark = pytest.mark.integration

_DOSES = [b"%d mg" % dose for dose in (10, 20, 30, 40, 50)]
_DAMAGED = 3
_SEGMENT = f"/data/{ORDERS}/{0:020}.log"
_PLACES = {"value": -4, "magic": MAGIC_AT, "offset": 7}
_SHARES = {"share.coordinator.state.topic.num.partitions": "1"}


async def damage(cluster: SmallCluster, place: str = "value", *, after_s: float = 60) -> SimMachine:
    """Write the doses, and later flip a bit in one of the leader's batches. Return the leader."""
    async with Producer(**cluster.members.settings("writer")) as producer:
        for dose in _DOSES:
            await producer.send(ORDERS.topic, dose)
    await asyncio.sleep(after_s)

    leader = cluster.brokers[0]
    start, header = [*batches(leader.disk.read_all(_SEGMENT))][_DAMAGED]
    leader.disk.flip(_SEGMENT, start + _PLACES[place] % header.size, 0)
    return leader


async def fetch(cluster: SmallCluster, offset: int) -> tuple[ErrorCode, list[int]]:
    """Fetch as a client that checks nothing, and return the error and the batches' offsets."""
    partition = FetchPartition(fetch_offset=offset, partition_max_bytes=1_000_000)
    request = FetchRequest(max_wait_ms=0, topics=[FetchTopic(topic=ORDERS.topic, partitions=[partition])])
    result = (await cluster.ask(cluster.brokers[0], request, 11)).responses[0].partitions[0]
    return ErrorCode(result.error_code), [header.base_offset for _, header in batches(result.records or b"")]


async def reported(cluster: SmallCluster, broker: SimMachine) -> tuple[list[str], list[object]]:
    """Return the critical findings of `status`, and the broker's samples of the damage metric."""
    problems = findings(await diagnose(cluster.client))
    families = await partition_metrics.families(broker_of(broker.running), Slices(broker.clock))
    (family,) = [family for family in families if family.name == "ottla_log_damaged_offset"]
    critical = [str(problem) for problem in problems if problem.severity is Severity.CRITICAL]
    return critical, list(family.samples)


@pytest.mark.parametrize("place", _PLACES)
def test_a_fetch_returns_the_batches_before_the_damage_and_then_an_error(
    place: str, caplog: pytest.LogCaptureFixture
) -> None:
    async def check(cluster: SmallCluster) -> None:
        await damage(cluster, place)
        assert await fetch(cluster, 0) == (ErrorCode.NONE, [0, 1, 2])
        for _ in range(3):
            assert await fetch(cluster, _DAMAGED) == (ErrorCode.CORRUPT_MESSAGE, [])

    in_a_cluster(check)
    (line,) = [record.getMessage() for record in caplog.records if record.levelno >= logging.ERROR]
    assert "orders-0" in line
    assert "offset 3" in line
    assert "mg" not in line


def test_a_consumer_fails_with_the_partition_and_offset_and_can_seek_past_the_batch() -> None:
    async def check(cluster: SmallCluster) -> None:
        await damage(cluster)
        async with Consumer((), **cluster.members.settings("reader")) as consumer:
            consumer.assign([ORDERS])
            assert [record.value for record in await consumer.poll(timeout_ms=30_000)] == _DOSES[:_DAMAGED]
            with pytest.raises(ApiError, match=r"orders-0.*[Oo]ffset 3\b"):
                await consumer.poll(timeout_ms=30_000)

            consumer.seek(ORDERS, _DAMAGED + 1)
            assert [record.value for record in await consumer.poll(timeout_ms=30_000)] == _DOSES[
                _DAMAGED + 1 :
            ]

    in_a_cluster(check)


@pytest.mark.parametrize("place", _PLACES)
def test_a_share_group_gets_the_jobs_before_the_damage_once_and_then_an_error(place: str) -> None:
    async def check(cluster: SmallCluster) -> None:
        await damage(cluster, place, after_s=0)
        settings = {"group_id": "workers", **cluster.members.settings("worker")}
        async with ShareConsumer(ORDERS.topic, **settings) as busy:
            assert [record.value for record in await busy.poll(timeout_ms=30_000)] == _DOSES[:_DAMAGED]
            async with ShareConsumer(ORDERS.topic, **settings) as other:
                with pytest.raises(ApiError, match=r"orders-0.*[Oo]ffset 3\b"):
                    await other.poll(timeout_ms=30_000)
            await busy.commit()

        async with ShareConsumer(ORDERS.topic, **settings) as successor:
            with pytest.raises(ApiError, match=r"orders-0.*[Oo]ffset 3\b"):
                await successor.poll(timeout_ms=30_000)

    in_a_cluster(check, _SHARES)


def test_status_and_a_metric_name_the_replica_until_it_is_repaired() -> None:
    async def check(cluster: SmallCluster) -> None:
        broker = await damage(cluster)
        assert await reported(cluster, broker) == ([], [])
        await fetch(cluster, _DAMAGED)

        (finding,), samples = await reported(cluster, broker)
        number = broker.config.node_id
        assert f"The replica of orders-0 on broker {number} is damaged at offset 3" in finding
        assert f"Stop broker {number}" in finding
        assert "/data/orders-0" in finding
        assert samples == [({"topic": "orders", "partition": 0}, _DAMAGED)]

        await broker.stop()
        broker.disk.remove_tree(f"/data/{ORDERS}")
        await broker.start()
        await asyncio.sleep(5)
        assert await reported(cluster, broker) == ([], [])
        assert await fetch(cluster, 0) == (ErrorCode.NONE, [0, 1, 2, 3, 4])

    in_a_cluster(check)


def test_damage_that_only_a_follower_reads_is_reported_once(caplog: pytest.LogCaptureFixture) -> None:
    async def check(cluster: SmallCluster) -> None:
        follower = cluster.brokers[1]
        await follower.stop()
        leader = await damage(cluster)
        await follower.start()
        await asyncio.sleep(10)

        (finding,), _ = await reported(cluster, leader)
        assert f"The replica of orders-0 on broker {leader.config.node_id} is damaged at offset 3" in finding
        assert replica_at(follower).log.log_end_offset == _DAMAGED

    in_a_cluster(check)
    assert len([record for record in caplog.records if record.levelno >= logging.ERROR]) == 1


@pytest.mark.parametrize("later_records", [0, 30])
def test_a_follower_copies_its_last_batch_again_if_the_offset_is_damaged(later_records: int) -> None:
    async def check(cluster: SmallCluster) -> None:
        for _ in range(5):
            await cluster.produce(1)
        leader, follower, _ = cluster.brokers
        await follower.stop()
        start, _ = [*batches(follower.disk.read_all(_SEGMENT))][-1]
        follower.disk.flip(_SEGMENT, start + _PLACES["offset"], 4)
        for _ in range(later_records):
            await cluster.produce(1)

        await follower.start()
        await asyncio.sleep(10)
        assert follower.disk.read_all(_SEGMENT) == leader.disk.read_all(_SEGMENT)

    in_a_cluster(check)


def test_the_report_ends_when_the_damaged_records_are_deleted() -> None:
    async def check(cluster: SmallCluster) -> None:
        broker = await damage(cluster)
        await fetch(cluster, _DAMAGED)
        await cluster.client.call(delete_records(broker.config.node_id, {ORDERS: _DAMAGED + 1}))
        assert await reported(cluster, broker) == ([], [])

    in_a_cluster(check)


def test_a_backlog_of_tiny_batches_arrives_in_bounded_responses_without_waiting(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(verification, "_BATCHES_PER_FETCH", 2)
    monkeypatch.setattr(verification, "_BATCHES_PER_PARTITION_MIN", 1)

    async def check(cluster: SmallCluster) -> None:
        for _ in range(5):
            await cluster.produce(1)
        await asyncio.sleep(60)

        for start, end in pairwise([0, 2, 4]):
            partition = FetchPartition(fetch_offset=start, partition_max_bytes=1_000_000)
            topics = [FetchTopic(topic=ORDERS.topic, partitions=[partition])]
            request = FetchRequest(max_wait_ms=20_000, min_bytes=100_000, topics=topics)
            async with asyncio.timeout(1):
                response = await cluster.ask(cluster.brokers[0], request, 11)
            records = response.responses[0].partitions[0].records
            assert [header.base_offset for _, header in batches(records)] == list(range(start, end))

    in_a_cluster(check)
