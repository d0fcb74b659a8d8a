"""Tests that each action taken by a rule produces one log line and a metric, and that a healthy cluster stays
quiet."""

import asyncio
import logging

import pytest

from ottla.client import Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.metrics.prometheus import lines
from ottla.overview import disks
from ottla.protocol.errors import KafkaError
from ottla.server.node.monitoring import availability
from ottla.sim.checkers.whole_node import broker_of
from tests.sim.availability import full_disks
from tests.sim.availability.busy_cluster import BusyCluster
from tests.sim.availability.case import Case

pytestmark = pytest.mark.integration


def _raised_gauges(cluster: BusyCluster) -> list[str]:
    node = cluster.leader.running
    text = "".join(lines(availability.families(broker_of(node), node.acceptor)))
    return [line.removesuffix(" 1") for line in text.splitlines() if line.endswith(" 1")]


def test_a_healthy_cluster_logs_nothing(caplog: pytest.LogCaptureFixture) -> None:
    async def story(cluster: BusyCluster) -> None:
        caplog.set_level(logging.INFO)
        caplog.clear()
        await asyncio.sleep(20)
        assert not caplog.messages
        assert not _raised_gauges(cluster)

    Case(0, story).judge(seed=1)


def test_a_hung_disk_is_reported_until_it_recovers(caplog: pytest.LogCaptureFixture) -> None:
    async def story(cluster: BusyCluster) -> None:
        cluster.hang(cluster.leader)
        await asyncio.sleep(20)
        assert _raised_gauges(cluster) == ["ottla_disk_hanging", "ottla_broker_refusing_clients"]
        await cluster.repair()
        assert not _raised_gauges(cluster)

    Case(1, story).judge(seed=1)
    for text in (
        "The disk is hanging",
        "Closing all client",
        "Asking to be unfenced",
        "accepting clients again",
    ):
        assert caplog.text.count(text) == 1


def test_full_disks_are_reported_by_each_broker_and_to_producers(caplog: pytest.LogCaptureFixture) -> None:
    async def story(cluster: BusyCluster) -> None:
        await full_disks.fill(cluster, [1, 2, 3])
        assert _raised_gauges(cluster) == ['ottla_disk_low_space{directory="/data"}']
        found = disks.findings(await disks.fetch_disks(cluster_of(cluster.admin), [1]))
        assert ["Producers are rejected" in finding.what for finding in found] == [True]
        async with Producer(
            bootstrap_servers=cluster.bootstrap, request_timeout_ms=1_000, delivery_timeout_ms=2_000
        ) as producer:
            with pytest.raises(KafkaError, match="don't have enough disk space"):
                await producer.send("triple", b"refused")

    Case(9, story, volume_bytes=full_disks.VOLUME_BYTES).judge(seed=1)
    assert caplog.text.count("on broker 1 is low on space") == 3
