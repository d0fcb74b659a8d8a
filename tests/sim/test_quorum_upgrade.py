"""Tests that a release upgrade converts a static quorum to a dynamic one (KIP-853)."""

import asyncio

import pytest

from ottla.client.core.admin.features import FeatureUpgradeType, update_features
from ottla.client.core.admin.topics import create_topic
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.update_features_request import FeatureUpdateKey, UpdateFeaturesRequest
from ottla.server.core.raft.election_state import is_dynamic_quorum_state
from tests.sim.small_cluster import SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration

_KAFKA_4_4 = {"metadata.version": 33, "kraft.version": 1, "share.version": 2}


async def _upgrade(cluster: SmallCluster, *, validate_only: bool = False) -> set[str]:
    """Return the errors of an upgrade, after the voters had time to describe themselves to their leader."""
    await asyncio.sleep(5)
    call = update_features(_KAFKA_4_4, FeatureUpgradeType.UPGRADE, validate_only=validate_only)
    return {str(error) for error in (await cluster.client.call(call)).values() if error is not None}


async def _kraft_versions(cluster: SmallCluster) -> set[int]:
    await asyncio.sleep(1)
    request = ApiVersionsRequest(client_software_name="test", client_software_version="1")
    responses = [await cluster.ask(each, request) for each in cluster.members.machines if each.node]
    return {
        sum(each.max_version_level for each in response.finalized_features if each.name == "kraft.version")
        for response in responses
    }


def test_the_quorum_works_after_an_upgrade_and_a_restart() -> None:
    async def check(cluster: SmallCluster) -> None:
        assert not await _upgrade(cluster)
        assert await _kraft_versions(cluster) == {1}
        await cluster.client.call(create_topic("upgraded", 1, 3))
        for machine in cluster.members.machines:
            machine.kill()
        await asyncio.gather(*(machine.start() for machine in cluster.members.machines))
        await cluster.client.call(create_topic("restarted", 1, 3))
        assert not await _upgrade(cluster)
        assert await _kraft_versions(cluster) == {1}

    in_a_cluster(check, controllers=3)


def test_a_dry_run_leaves_the_quorum_static() -> None:
    async def check(cluster: SmallCluster) -> None:
        assert not await _upgrade(cluster, validate_only=True)
        assert await _kraft_versions(cluster) == {0}

    in_a_cluster(check)


def test_the_upgrade_is_rejected_if_the_leader_does_not_know_all_voters() -> None:
    async def check(cluster: SmallCluster) -> None:
        cluster.members.controllers[0].kill()  # before it has sent UpdateRaftVoter
        (error,) = await _upgrade(cluster)
        assert "not all of the voters support it" in error
        assert await _kraft_versions(cluster) == {0}

    in_a_cluster(check, controllers=3)


def test_the_upgrade_fails_unless_a_majority_replicates_its_records() -> None:
    update = FeatureUpdateKey(feature="kraft.version", max_version_level=1, upgrade_type=1)

    async def check(cluster: SmallCluster) -> None:
        await asyncio.sleep(5)
        dry_run = UpdateFeaturesRequest(feature_updates=[update], validate_only=True)
        controllers = cluster.members.controllers
        (leader,) = [each for each in controllers if not (await cluster.ask(each, dry_run)).error_code]
        for each in controllers:
            if each is not leader:
                each.kill()
        response = await cluster.ask(leader, UpdateFeaturesRequest(feature_updates=[update]))
        assert response.error_code == ErrorCode.NOT_CONTROLLER

    in_a_cluster(check, controllers=3)


def test_the_quorum_state_shows_the_upgrade_before_the_next_election() -> None:
    async def check(cluster: SmallCluster) -> None:
        assert not await _upgrade(cluster)
        states = [
            each.disk.read_all(f"{each.running.config.metadata_log_dir}/__cluster_metadata-0/quorum-state")
            for each in cluster.members.controllers
        ]
        assert any(map(is_dynamic_quorum_state, states))

    in_a_cluster(check, controllers=3)
