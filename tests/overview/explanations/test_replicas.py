"""Tests for explaining why a partition is offline or under-replicated."""

import asyncio
import errno
from contextlib import AsyncExitStack

import pytest

from ottla.client.core.admin.configs import alter_configs
from ottla.client.core.admin.reassignments import alter_reassignments
from ottla.client.core.admin.topics import create_topic
from ottla.client.producer import Producer
from ottla.overview.explanations.explanation import Explanation
from ottla.overview.explanations.questions import explain_cluster, explain_topic
from ottla.overview.findings import Severity
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.ids import TopicPartition
from tests.overview.explanations.situations import Verify, explained
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration


def test_a_healthy_cluster_has_nothing_to_explain() -> None:
    async def check(cluster: SmallCluster) -> None:
        assert await explain_cluster(cluster.client) == []
        found = await explain_topic(cluster.client, ORDERS.topic)
        assert [(each.cause, each.severity) for each in found] == [
            ("in-sync", None),
            ("no-transaction", None),
        ]

    in_a_cluster(check)


def test_partitions_missing_the_same_broker_share_one_explanation(commands_work: Verify) -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        await cluster.client.call(create_topic("more", 4, 3, configs={"min.insync.replicas": "2"}))
        await cluster.members.brokers[2].stop()
        return await explain_cluster(cluster.client)

    found = explained(situation, "at-min-isr+broker-fenced")
    assert found.question == "Why are more-0, more-1, more-2 and 2 more under-replicated?"
    assert found.answer == (
        "Broker 4 is fenced: it is down, cut off, or its disk is hanging. One more failure will block writes."
    )
    commands_work(found)


def test_stopping_two_brokers_blocks_writes() -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        for machine in cluster.members.brokers[1:]:
            await machine.stop()
        return await explain_topic(cluster.client, ORDERS.topic)

    assert explained(situation, "below-min-isr+broker-fenced").severity is Severity.CRITICAL


def test_an_offline_partition_is_shown_with_the_brokers_that_have_all_its_records(
    commands_work: Verify,
) -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        first, *others = cluster.members.brokers
        await first.stop()
        await cluster.produce(1)
        for machine in others:
            await machine.stop()
        await first.start()
        await asyncio.sleep(1)
        return await explain_topic(cluster.client, ORDERS.topic)

    found = explained(situation, "offline+broker-fenced")
    assert "Only broker 3 or 4 can lead without losing records." in found.answer
    assert "unclean" in found.suggestions[-1].command
    commands_work(found)


@pytest.mark.slow
def test_a_frozen_leader_is_not_replaced_without_a_controller(commands_work: Verify) -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        await cluster.members.controllers[0].stop()
        cluster.world.loop.freeze(cluster.brokers[0].host)
        async with asyncio.timeout(10):
            return await explain_topic(cluster.client, ORDERS.topic)

    found = explained(situation, "leader-unreachable+broker-unreachable")
    assert "No active controller is responding" in found.answer
    assert "another in-sync replica" not in found.answer
    commands_work(found)


def test_a_follower_that_cannot_reach_its_leader_is_shown_with_its_offset(commands_work: Verify) -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        leader, follower, _other = cluster.brokers
        cluster.world.network.cut([(leader.host, follower.host), (follower.host, leader.host)])
        await cluster.produce(1)
        await asyncio.sleep(1)
        return await explain_topic(cluster.client, ORDERS.topic)

    found = explained(situation, "at-min-isr+follower-behind", replica_lag_time_max_ms="3000")
    assert sum(each.endswith("ends at offset 0.") for each in found.evidence) == 1
    commands_work(found)


def test_a_failed_disk_is_reported(commands_work: Verify) -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        follower = cluster.members.brokers[0]
        follower.disk.failing_below = "/b"
        await cluster.client.call(create_topic("more", 2, 3))
        await asyncio.sleep(1)
        follower.disk.failing["write"] = errno.EIO
        async with Producer(**cluster.members.settings("writer")) as producer:
            for topic, partition in (ORDERS, ("more", 0), ("more", 1)):
                await producer.send(topic, b"x", partition=partition)
        await asyncio.sleep(5)
        return await explain_cluster(cluster.client)

    found = explained(situation, "under-replicated+disk-failed", log_dirs="/a,/b")
    assert "Broker 2 reports that /b is offline." in found.evidence
    commands_work(found)


async def throttle(cluster: SmallCluster, topic: str) -> None:
    for kind, name, key, value in (
        (ConfigResourceType.TOPIC, topic, "follower.replication.throttled.replicas", "*"),
        (ConfigResourceType.BROKER, "4", "follower.replication.throttled.rate", "1"),
    ):
        await cluster.client.call(alter_configs(ConfigResource(kind, name), {key: value}, ()))


async def write_batches(cluster: SmallCluster, topic: str) -> None:
    async with Producer(**cluster.members.settings("writer")) as producer:
        for _ in range(5):
            await producer.send(topic, bytes(2_000))


@pytest.mark.slow
def test_a_replica_added_by_a_reassignment_is_not_a_failure(commands_work: Verify) -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        await cluster.client.call(create_topic("moved", assignment={0: [2]}))
        await write_batches(cluster, "moved")
        await throttle(cluster, "moved")
        await cluster.client.call(alter_reassignments({TopicPartition("moved", 0): [4]}))
        await asyncio.sleep(1)
        return await explain_cluster(cluster.client)

    found = explained(situation, "reassigning+being-added", replica_fetch_max_bytes="1000")
    assert found.severity is Severity.INFO
    commands_work(found)


@pytest.mark.slow
def test_a_forgotten_throttle_is_reported(commands_work: Verify) -> None:
    async def situation(cluster: SmallCluster, _: AsyncExitStack) -> list[Explanation]:
        await throttle(cluster, ORDERS.topic)
        await cluster.members.brokers[2].stop()
        await write_batches(cluster, ORDERS.topic)
        await cluster.members.brokers[2].start()
        await asyncio.sleep(1)
        return await explain_cluster(cluster.client)

    commands_work(explained(situation, "at-min-isr+throttled", replica_fetch_max_bytes="1000"))
