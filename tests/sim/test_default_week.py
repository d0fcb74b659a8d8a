"""Tests that the default week deletes only from large partitions, and that the tools say so."""

import asyncio

import pytest

from ottla.client.administering.configs import alter_configs, describe_configs
from ottla.client.producer import Producer
from ottla.overview.cluster.diagnosis import diagnose
from ottla.overview.cluster.findings import findings
from ottla.overview.default_week import fetch_default_week
from ottla.overview.findings import Finding, Severity
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster, replica_at
from tests.sim.test_abandoned_groups import pass_days, restart_brokers

pytestmark = pytest.mark.integration

_WEEK_MS = "604800000"
_MIB = 2**20
_SETTINGS = {"log.initial.task.delay.ms": "0", "log.retention.check.interval.ms": "500"}
_SMALL_SEGMENTS = {**_SETTINGS, "log.segment.bytes": str(_MIB)}
_ALL_BROKERS = ConfigResource(ConfigResourceType.BROKER, "")


def log_starts(cluster: SmallCluster) -> list[int]:
    return [replica_at(broker).log.log_start_offset for broker in cluster.brokers]


async def write(cluster: SmallCluster, count: int, size: int) -> None:
    async with Producer(**cluster.members.settings("writer")) as producer:
        for _ in range(count):
            await producer.send(ORDERS.topic, b"x" * size, key=b"key")


async def hints(cluster: SmallCluster) -> list[Finding]:
    return [finding for finding in findings(await diagnose(cluster.client)) if "week" in finding.what]


@pytest.mark.parametrize(
    ("broker", "topic", "is_kept"),
    [
        ({}, {}, True),
        ({}, {"cleanup.policy": "delete"}, True),
        ({}, {"retention.bytes": "1000000"}, True),
        ({}, {"retention.ms": _WEEK_MS}, False),
        ({}, {"cleanup.policy": "compact,delete"}, False),
        ({"log.retention.hours": "168"}, {}, False),
        ({"log.retention.minutes": "10080"}, {}, False),
        ({"log.retention.ms": _WEEK_MS}, {}, False),
        ({"log.cleanup.policy": "compact,delete"}, {}, False),
    ],
    ids=str,
)
def test_a_small_partition_outlives_the_week_on_all_replicas_unless_the_week_was_chosen(
    broker: dict[str, str], topic: dict[str, str], is_kept: bool
) -> None:
    async def check(cluster: SmallCluster) -> None:
        await alter_configs(cluster.client, ORDERS.topic, topic)
        await write(cluster, 3, 10)
        await pass_days(cluster, 8)
        assert log_starts(cluster) == [0 if is_kept else 3] * 3

        week = await fetch_default_week(cluster.client, [ORDERS.topic])
        assert week.kept_bytes == ({ORDERS.topic: 2**30} if is_kept else {})
        entries = (await describe_configs(cluster.client, [ORDERS.topic]))[ORDERS.topic]
        assert ("retention.ms", _WEEK_MS) in [entry[:2] for entry in entries]
        assert not await hints(cluster)

    in_a_cluster(check, _SETTINGS | broker)


def test_a_cluster_wide_week_counts_as_chosen_until_it_is_unset() -> None:
    async def check(cluster: SmallCluster) -> None:
        await write(cluster, 2, 10)
        await alter_configs(cluster.client, _ALL_BROKERS, {"log.retention.ms": _WEEK_MS})
        await alter_configs(cluster.client, _ALL_BROKERS, {}, deleted=["log.retention.ms"])
        await pass_days(cluster, 8)
        await restart_brokers(cluster)
        assert log_starts(cluster) == [0, 0, 0]

        await alter_configs(cluster.client, _ALL_BROKERS, {"log.retention.ms": _WEEK_MS})
        await asyncio.sleep(2)
        assert log_starts(cluster) == [2, 2, 2]

    in_a_cluster(check, _SETTINGS)


def test_a_large_partition_is_trimmed_and_named_in_a_hint_until_a_retention_is_chosen() -> None:
    async def check(cluster: SmallCluster) -> None:
        await write(cluster, 2, 300_000)
        assert not await hints(cluster)

        await write(cluster, 6, 300_000)
        (hint,) = await hints(cluster)
        assert (hint.severity, ORDERS.topic in hint.what) == (Severity.INFO, True)

        await pass_days(cluster, 8)
        assert log_starts(cluster) == [6, 6, 6]
        assert await hints(cluster) == [hint]

        await alter_configs(cluster.client, ORDERS.topic, {"retention.ms": -1})
        await asyncio.sleep(1)
        assert not await hints(cluster)

    in_a_cluster(check, _SMALL_SEGMENTS)


@pytest.mark.parametrize(("size", "start"), [(100_000, 0), (600_000, 3)])
def test_a_full_disk_deletes_the_old_records_only_of_partitions_above_a_mebibyte(
    size: int, start: int
) -> None:
    async def check(cluster: SmallCluster) -> None:
        await write(cluster, 3, size)
        await pass_days(cluster, 8)
        assert log_starts(cluster) == [0, 0, 0]

        for broker in cluster.brokers:
            broker.disk.capacity_bytes = broker.disk.used_bytes + size // 10
        await asyncio.sleep(20)
        assert log_starts(cluster) == [start] * 3

    in_a_cluster(check, _SETTINGS)


@pytest.mark.parametrize(("full_followers", "start"), [(1, 0), (2, 3)])
def test_a_follower_with_a_full_disk_loses_old_records_only_if_it_blocks_writes(
    full_followers: int, start: int
) -> None:
    async def check(cluster: SmallCluster) -> None:
        await write(cluster, 3, 600_000)
        await pass_days(cluster, 8)

        followers = [broker for broker in cluster.brokers if replica_at(broker).leader is None]
        for broker in followers[:full_followers]:
            broker.disk.capacity_bytes = broker.disk.used_bytes + 60_000
        await asyncio.sleep(30)
        assert log_starts(cluster) == [start] * 3

    in_a_cluster(check, _SETTINGS)
