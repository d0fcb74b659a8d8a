"""Tests for the health verdict on clusters that are incomplete or only partly visible."""

import asyncio
from dataclasses import replace

import pytest

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.settings import ClientSettings
from ottla.overview.cluster.diagnosis import diagnose
from ottla.overview.cluster.findings import findings, unchecked
from ottla.overview.cluster.state import ClusterState, Setup
from ottla.overview.disks import Disk, DiskSurvey
from ottla.overview.findings import Verdict, verdict_of
from ottla.protocol.uuid import format_uuid
from ottla.server.node.configuration.node_config import node_config
from ottla.sim.cluster.members import CONTROLLER_PORT
from ottla.sim.world import SimWorld
from tests.overview.states import cluster

_GIB = 2**30
_COMBINED = "broker,controller"


def verdict(state: ClusterState) -> Verdict:
    return verdict_of(finding.severity for finding in findings(state))


def diagnosis_of(*roles: str, offsets_replicas: int = 1, transactions_replicas: int = 1) -> ClusterState:
    """Diagnose new nodes with these roles. The first node is the only voter."""
    world = SimWorld(1)
    cluster_id = format_uuid(world.entropy.uuid())
    states: list[ClusterState] = []

    async def live() -> None:
        for number, of_node in enumerate(roles, 1):
            host = f"node-{number}"
            listeners = {
                "broker": f"PLAINTEXT://{host}:9092",
                "controller": f"CONTROLLER://{host}:{CONTROLLER_PORT}",
            }
            properties = {
                "node.id": str(number),
                "process.roles": of_node,
                "listeners": ",".join(listeners[role] for role in of_node.split(",")),
                "controller.listener.names": "CONTROLLER",
                "controller.quorum.bootstrap.servers": f"node-1:{CONTROLLER_PORT}",
                "log.dirs": "/data",
                "offsets.topic.replication.factor": str(offsets_replicas),
                "transaction.state.log.replication.factor": str(transactions_replicas),
            }
            machine = world.add(host, node_config(properties))
            machine.format(cluster_id, standalone=number == 1)
            await machine.start()
        await asyncio.sleep(1)
        states.append(await diagnose(Cluster([("node-1", 9092)], ClientSettings())))

    world.run(live())
    return states[0]


@pytest.mark.integration
@pytest.mark.parametrize("others", [(), ("broker", "broker")])
def test_a_cluster_with_one_controller_is_healthy(others: tuple[str, ...]) -> None:
    state = diagnosis_of(_COMBINED, *others)
    assert not findings(state)
    assert not unchecked(state)


@pytest.mark.integration
@pytest.mark.parametrize("roles", ["controller", _COMBINED])
def test_three_controllers_with_one_voter_are_at_risk(roles: str) -> None:
    state = diagnosis_of(_COMBINED, roles, roles)
    assert verdict(state) is Verdict.PROBLEMS
    assert findings(state)[0].what.startswith("Only controller 1 is a voter")


def test_the_only_voter_is_at_risk_while_the_other_configured_controllers_are_stopped() -> None:
    setup = Setup({1: {"controller.quorum.bootstrap.servers": "a:9093,c:9093,d:9093"}})
    assert verdict(cluster(setup=setup)) is Verdict.PROBLEMS


@pytest.mark.integration
def test_groups_cannot_work_with_too_few_brokers_for_the_offsets_topic() -> None:
    state = diagnosis_of(_COMBINED, offsets_replicas=3)
    assert verdict(state) is Verdict.PROBLEMS
    assert findings(state)[0].what.endswith("can't be created with 3 replicas on 1 broker.")


@pytest.mark.integration
def test_too_few_brokers_for_transactions_is_only_a_hint() -> None:
    state = diagnosis_of(_COMBINED, transactions_replicas=3)
    assert verdict(state) is Verdict.HEALTHY
    assert "__transaction_state can't be created with 3 replicas" in findings(state)[0].what


def test_a_known_problem_outweighs_an_unreachable_broker() -> None:
    assert verdict(cluster(silent_brokers=frozenset({1}))) is Verdict.UNKNOWN
    assert verdict(cluster(isr=(1,), down=2, silent_brokers=frozenset({1}))) is Verdict.PROBLEMS


def test_destructive_commands_are_not_suggested_without_an_active_controller() -> None:
    state = cluster(leader=None, isr=(2,), down=2)
    outdated = replace(state, nodes=[node._replace(leads_quorum=False) for node in state.nodes])
    assert not any(finding.suggestion and finding.suggestion.command for finding in findings(outdated))


@pytest.mark.parametrize(
    ("survey", "expected"),
    [
        (
            DiskSurvey(
                [Disk(1, "/data", is_offline=False, total_bytes=80 * _GIB, usable_bytes=3 * _GIB, sizes={})]
            ),
            Verdict.HEALTHY,
        ),
        (
            DiskSurvey([Disk(1, "/data", is_offline=True, total_bytes=None, usable_bytes=None, sizes={})]),
            Verdict.PROBLEMS,
        ),
        (DiskSurvey(silent=[1]), Verdict.UNKNOWN),
        (DiskSurvey(refusing=[1]), Verdict.HEALTHY),
    ],
    ids=["nearly full", "failed", "no response", "forbidden"],
)
def test_disk_health_affects_the_verdict(survey: DiskSurvey, expected: Verdict) -> None:
    assert verdict(cluster(disk_survey=survey)) is expected
