"""Tests that Ottla loses no records in the fault sequences that caused data loss in Kafka and similar
systems."""

import pytest

from ottla.sim.cluster.plan import Fault, Kind
from ottla.sim.cluster.roles import Role
from tests.sim.scenarios.cluster.scenario import ClusterOptions, run_cluster

LEADER, FOLLOWER, OTHER = Role.LEADER, Role.FOLLOWER, Role.OTHER_FOLLOWER
# The seed draws latencies and the clients' requests.
pytestmark = [
    pytest.mark.integration,
    pytest.mark.parametrize("seed", [1, pytest.param(2, marks=pytest.mark.slow)]),
]


@pytest.fixture(autouse=True)
def _quiet(caplog: pytest.LogCaptureFixture) -> None:
    """Hide log messages: the injected faults cause many errors."""
    caplog.set_level("CRITICAL")


def simulate(seed: int, *plan: Fault, flushes: bool = False) -> None:
    run_cluster(seed, ClusterOptions(plan=plan, flushes=flushes))


def test_no_data_loss_when_the_last_in_sync_replica_is_isolated_and_dies(seed: int) -> None:
    simulate(
        seed,
        Fault(2.0, Kind.ISOLATE, FOLLOWER, 9.0),
        Fault(2.0, Kind.ISOLATE, OTHER, 9.0),
        Fault(8.0, Kind.KILL, LEADER, 6.0),
    )


def test_no_data_loss_when_a_follower_restarts_just_before_its_leader_dies(seed: int) -> None:
    """KIP-101: a follower that truncated to its high watermark lost committed records."""
    simulate(
        seed,
        Fault(2.0, Kind.KILL, FOLLOWER, 0.05),
        Fault(2.3, Kind.KILL, LEADER, 4.0),
        Fault(9.0, Kind.KILL, FOLLOWER, 0.05),
        Fault(9.2, Kind.KILL, LEADER, 4.0),
    )


def test_no_data_loss_when_leaders_die_in_quick_succession(seed: int) -> None:
    """KIP-279: after two fast fail-overs, leader and follower compared epochs that only one of them had."""
    simulate(
        seed,
        Fault(2.0, Kind.KILL, LEADER, 3.0),
        Fault(2.6, Kind.KILL, LEADER, 3.0),
        Fault(6.0, Kind.KILL, LEADER, 0.5),
        Fault(6.8, Kind.KILL, LEADER, 0.5),
    )


@pytest.mark.slow
def test_no_data_loss_when_a_stale_leader_is_unaware_it_was_replaced(seed: int) -> None:
    """KIP-320: consumers and replicas continued to fetch from the old leader."""
    simulate(seed, Fault(2.0, Kind.SPLIT, LEADER, 8.0), Fault(12.0, Kind.SPLIT, LEADER, 4.0))


@pytest.mark.slow
def test_no_data_loss_when_a_leader_fails_before_learning_of_an_isr_expansion(seed: int) -> None:
    simulate(
        seed,
        Fault(2.0, Kind.FREEZE, FOLLOWER, 6.0),
        Fault(7.9, Kind.MUTE, Role.ACTIVE, 1.5),
        Fault(8.8, Kind.KILL, LEADER, 4.0),
    )


@pytest.mark.slow
def test_no_data_loss_when_a_replica_loses_records_and_rejoins_unnoticed(seed: int) -> None:
    """KIP-903: it rejoined the ISR because of the records that it had before the restart."""
    simulate(seed, Fault(2.0, Kind.POWER, FOLLOWER, 0.05), Fault(2.5, Kind.KILL, LEADER, 4.0))


def test_no_data_loss_when_the_last_in_sync_replica_loses_power(seed: int) -> None:
    simulate(
        seed,
        Fault(2.0, Kind.POWER, OTHER, 12.0),
        Fault(4.0, Kind.POWER, FOLLOWER, 8.0),
        Fault(7.0, Kind.POWER, LEADER, 1.0),
        flushes=True,
    )


@pytest.mark.slow
def test_no_data_loss_when_the_last_in_sync_replica_returns_first_with_an_empty_disk(seed: int) -> None:
    """KIP-966: it led again, and the other replicas truncated their logs."""
    simulate(
        seed,
        Fault(2.0, Kind.RESTART, "broker-1", 8.0),
        Fault(4.0, Kind.RESTART, "broker-2", 6.0),
        Fault(6.0, Kind.WIPE, "broker-3", 1.0),
    )


@pytest.mark.slow
def test_no_data_loss_when_controllers_lose_power_in_succession(seed: int) -> None:
    """A voter that had lost unsynced records voted for a candidate without all committed records."""
    simulate(seed, *(Fault(2.0 + 0.4 * turn, Kind.POWER, Role.ACTIVE, 1.0) for turn in range(12)))


@pytest.mark.slow
def test_no_data_loss_when_coordinators_move_during_offset_commits(seed: int) -> None:
    simulate(seed, *(Fault(2.0 + 3 * turn, Kind.KILL, Role.COORDINATOR, 1.0) for turn in range(5)))


def test_nodes_load_a_snapshot_after_a_long_isolation(seed: int) -> None:
    """Seed 1 found a consumer that never looked up the replica which its leader recommended."""
    simulate(
        seed,
        Fault(2.0, Kind.ISOLATE, "controller-1", 14.0),
        Fault(2.0, Kind.ISOLATE, "broker-1", 14.0),
        Fault(16.1, Kind.KILL, "controller-1", 0.5),
    )


@pytest.mark.slow
def test_a_broker_with_an_empty_disk_recovers_all_its_data(seed: int) -> None:
    simulate(seed, Fault(3.0, Kind.WIPE, FOLLOWER, 4.0), Fault(12.0, Kind.WIPE, LEADER, 4.0))
