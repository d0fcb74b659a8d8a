"""Tests that the overview identifies a broker that is running but is isolated or has lost records."""

import asyncio

import pytest

from ottla.client.core.admin.configs import alter_configs
from ottla.overview.cluster.fetching import fetch_cluster
from ottla.overview.cluster.findings import findings
from ottla.overview.explanations.questions import explain_cluster
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.records.batch import HEADER_SIZE
from ottla.sim.loop import current_host
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration
_CHECKPOINTS = {"log.flush.interval.messages": "1", "log.flush.offset.checkpoint.interval.ms": "500"}


async def problems(cluster: SmallCluster) -> list[str]:
    return [finding.what for finding in findings(await fetch_cluster(cluster.client))]


def cut(cluster: SmallCluster, host: str, others: list[str]) -> None:
    cluster.world.network.cut([route for other in others for route in ((host, other), (other, host))])


def test_a_leader_reachable_only_by_controllers_is_reported() -> None:
    async def check(cluster: SmallCluster) -> None:
        leader, *followers = cluster.brokers
        cut(cluster, leader.host, [current_host(), *(follower.host for follower in followers)])
        name = f"broker {leader.config.node_id} ({leader.host}:9092)"
        assert await problems(cluster) == [f"Unreachable from here, but not fenced: {name}."]

    in_a_cluster(check)


def test_a_leader_reachable_by_clients_but_not_by_other_brokers_is_reported() -> None:
    async def check(cluster: SmallCluster) -> None:
        leader, *followers = cluster.brokers
        cut(cluster, leader.host, [follower.host for follower in followers])
        await cluster.produce(1, acks=1)
        await asyncio.sleep(5)
        name = f"broker {leader.config.node_id} ({leader.host}:9092)"
        assert f"No other broker is keeping up with {name}. It may be cut off." in await problems(cluster)

    in_a_cluster(check, {"replica.lag.time.max.ms": "2000"})


def test_a_leader_is_not_blamed_for_one_isolated_follower() -> None:
    async def check(cluster: SmallCluster) -> None:
        leader, follower, _ = cluster.brokers
        cut(cluster, leader.host, [follower.host])
        await cluster.produce(1)
        await asyncio.sleep(1)
        assert await problems(cluster) == ["Replicas on unfenced brokers aren't keeping up with orders-0."]

    in_a_cluster(check, {"replica.lag.time.max.ms": "2000"})


def test_a_truncated_replica_is_reported_as_the_reason_for_a_missing_leader() -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.produce(10)
        leader, *followers = cluster.brokers
        for broker in (*followers, leader):
            await asyncio.sleep(1)
            broker.kill()
        leader.disk.flip(f"{leader.config.log_dirs[0]}/{ORDERS}/{0:020}.log", HEADER_SIZE, 0)
        for broker in (*followers, leader):
            await broker.start()
        await asyncio.sleep(1)
        cause = f"broker {leader.config.node_id} has lost records"
        (finding,) = findings(await fetch_cluster(cluster.client))
        assert finding.suggestion is not None
        assert cause in finding.suggestion.text
        (explanation,) = await explain_cluster(cluster.client)
        assert cause in explanation.answer
        ends = [line.rpartition(" ")[2] for line in explanation.evidence if "ends at offset" in line]
        assert ends == ["0.", "10.", "10."]
        assert "unclean" in explanation.suggestions[-1].command

    in_a_cluster(check, _CHECKPOINTS)


@pytest.mark.parametrize("longest", [0, 2])
def test_the_advice_preserves_the_longest_log_if_all_replicas_are_withheld(longest: int) -> None:
    async def check(cluster: SmallCluster) -> None:
        brokers = cluster.brokers
        best = brokers[longest]
        segment = f"{best.config.log_dirs[0]}/{ORDERS}/{0:020}.log"
        topic = ConfigResource(ConfigResourceType.TOPIC, ORDERS.topic)
        await cluster.client.call(alter_configs(topic, {"min.insync.replicas": "3"}, ()))  # all stay eligible
        await cluster.produce(10)
        first_batch = best.disk.read_all(segment)
        await cluster.produce(1)
        for broker in brokers:
            await broker.stop()
        for broker in brokers:
            broker.disk.replace(segment, first_batch if broker is best else b"")
            await broker.start()
        await asyncio.sleep(2)
        finding, *_ = findings(await fetch_cluster(cluster.client))
        (explanation,) = await explain_cluster(cluster.client)
        (advice,) = explanation.suggestions
        assert finding.suggestion == advice
        assert f"Restart broker {best.config.node_id} cleanly" in advice.text
        await best.stop()
        await best.start()
        await asyncio.sleep(2)
        state = await fetch_cluster(cluster.client)
        assert (state.log_ends, state.under_replicated()) == ({ORDERS: 10}, [])

    in_a_cluster(check, _CHECKPOINTS)
