"""The lag of all groups in seconds."""

import asyncio

import pytest

from ottla.client.administering.configs import alter_configs
from ottla.client.administering.groups import alter_offsets
from ottla.client.administering.offsets import delete_before
from ottla.client.producer import Producer
from ottla.overview import lag_times
from ottla.overview.groups import fetch_groups
from ottla.overview.lag_times import LagTimes
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration


async def behind_ms(cluster: SmallCluster, times: LagTimes) -> int | None:
    (group,) = (await times.added_to(cluster.client, await fetch_groups(cluster.client, None))).groups
    return group.behind_ms


def test_the_marker_of_a_transaction_is_no_lag_but_the_next_record_is() -> None:
    async def check(cluster: SmallCluster) -> None:
        settings, times = cluster.members.settings("writer"), LagTimes()
        async with Producer(transactional_id="t", **settings) as producer, producer.transaction():
            await producer.send(ORDERS.topic, b"x")
        await alter_offsets(cluster.client, "ward", {ORDERS: 1})
        await asyncio.sleep(1)
        assert await behind_ms(cluster, times) == 0
        await cluster.produce(1)
        await asyncio.sleep(2)
        assert await behind_ms(cluster, times) == pytest.approx(2_000, abs=500)

    in_a_cluster(check, {"transaction.state.log.num.partitions": "1"})


def test_the_records_of_a_transaction_are_lag_until_it_is_aborted() -> None:
    async def check(cluster: SmallCluster) -> None:
        times = LagTimes()
        await alter_offsets(cluster.client, "ward", {ORDERS: 0})
        async with Producer(transactional_id="t", **cluster.members.settings("writer")) as producer:
            producer.begin_transaction()
            await producer.send(ORDERS.topic, b"x")
            await asyncio.sleep(2)
            assert await behind_ms(cluster, times) == pytest.approx(2_000, abs=500)
            await producer.abort_transaction()
        await asyncio.sleep(1)
        assert await behind_ms(cluster, times) == 0

    in_a_cluster(check, {"transaction.state.log.num.partitions": "1"})


def test_without_reading_a_record_its_age_follows_from_earlier_ends(monkeypatch: pytest.MonkeyPatch) -> None:
    async def check(cluster: SmallCluster) -> None:
        times = LagTimes()
        await cluster.produce(10)
        await alter_offsets(cluster.client, "ward", {ORDERS: 5})
        assert await behind_ms(cluster, times) is None
        await cluster.produce(10)
        await alter_offsets(cluster.client, "ward", {ORDERS: 14})
        await asyncio.sleep(4)
        assert await behind_ms(cluster, times) == pytest.approx(2_000, abs=500)

    monkeypatch.setattr(lag_times, "_READS_MAX", 0)
    in_a_cluster(check)


def test_records_behind_a_marker_at_the_end_of_a_segment_wait() -> None:
    async def check(cluster: SmallCluster) -> None:
        await alter_configs(cluster.client, ORDERS.topic, {"segment.ms": "500"}, [])
        settings = cluster.members.settings("writer")
        async with Producer(transactional_id="t", **settings) as producer, producer.transaction():
            await producer.send(ORDERS.topic, b"x")
        await alter_offsets(cluster.client, "ward", {ORDERS: 1})
        await asyncio.sleep(1)
        await cluster.produce(1)
        await asyncio.sleep(1)
        assert await behind_ms(cluster, LagTimes()) == pytest.approx(1_000, abs=500)

    in_a_cluster(check, {"transaction.state.log.num.partitions": "1"})


def test_a_group_that_retention_has_overtaken_is_behind_by_the_oldest_record() -> None:
    async def check(cluster: SmallCluster) -> None:
        await alter_offsets(cluster.client, "ward", {ORDERS: 1})
        await cluster.produce(5)
        await delete_before(cluster.client, {ORDERS: 3})
        await asyncio.sleep(1)
        assert await behind_ms(cluster, LagTimes()) == pytest.approx(1_500, abs=500)
        assert (await fetch_groups(cluster.client, "ward")).groups[0].lag == 2

    in_a_cluster(check)
