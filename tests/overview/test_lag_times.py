"""Tests for measuring the lag of all groups in seconds."""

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
    (group,) = (await times.attach_to(cluster.client, await fetch_groups(cluster.client, None))).groups
    return group.behind_ms


def test_a_transaction_marker_does_not_count_as_lag_but_the_next_record_does() -> None:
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


def test_transactional_records_count_as_lag_until_they_are_aborted() -> None:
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


def test_record_age_is_estimated_from_earlier_end_offsets_if_the_record_is_not_read(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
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


def test_records_after_a_marker_at_the_end_of_a_segment_count_as_lag() -> None:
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


def test_lag_is_measured_from_the_oldest_record_when_retention_overtakes_a_group() -> None:
    async def check(cluster: SmallCluster) -> None:
        await alter_offsets(cluster.client, "ward", {ORDERS: 1})
        await cluster.produce(5)
        await delete_before(cluster.client, {ORDERS: 3})
        await asyncio.sleep(1)
        assert await behind_ms(cluster, LagTimes()) == pytest.approx(1_500, abs=500)
        assert (await fetch_groups(cluster.client, "ward")).groups[0].lag == 2

    in_a_cluster(check)
