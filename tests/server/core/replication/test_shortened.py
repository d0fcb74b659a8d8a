"""Tests for when broker 1 withholds its replica at startup. `tests/sim/availability` tests the
consequences."""

from typing import Any

import pytest

from ottla.protocol.uuid import LOST_DIRECTORY, ZERO
from ottla.server.core.metadata.brokers import BrokerRegistration, BrokersImage
from ottla.server.core.metadata.partitions import NO_LEADER, LeaderRecoveryState, PartitionRegistration
from ottla.server.core.replication.election_guard import must_withhold
from ottla.server.core.state_machine.maps import PersistentMap

LEADERLESS = PartitionRegistration(
    replicas=(1, 2),
    directories=(ZERO, ZERO),
    isr=(),
    leader=NO_LEADER,
    leader_epoch=1,
    partition_epoch=1,
    removing_replicas=(),
    adding_replicas=(),
    leader_recovery_state=LeaderRecoveryState.RECOVERED,
)


def withholds(
    *, is_shortened: bool = True, has_crashed: bool = True, other_runs: bool = True, **state: Any
) -> bool:
    other = BrokerRegistration(2, 0, ZERO, (), PersistentMap(), fenced=not other_runs)
    brokers = BrokersImage(BrokersImage().brokers.set(2, other))
    partition = LEADERLESS._replace(**state)
    return must_withhold(1, partition, brokers, is_shortened=is_shortened, has_crashed=has_crashed)


@pytest.mark.parametrize("claim", [{"isr": (1,)}, {"elr": (1, 2)}, {"last_known_elr": (1,)}])
def test_an_electable_replica_is_withheld_only_if_its_log_was_shortened(claim: dict[str, Any]) -> None:
    assert withholds(**claim)
    assert not withholds(is_shortened=False, **claim)


def test_a_replica_that_would_not_be_elected_is_not_withheld() -> None:
    assert not withholds(last_known_elr=(2,))
    assert not withholds(leader=2, isr=(2,), elr=(1,))


def test_a_sole_replica_is_not_withheld() -> None:
    assert not withholds(replicas=(1,), directories=(ZERO,), last_known_elr=(1,))


def test_a_replica_is_released_only_after_a_clean_restart_with_no_other_candidate() -> None:
    withheld: dict[str, Any] = {"is_shortened": False, "directories": (LOST_DIRECTORY, ZERO)}
    assert withholds(has_crashed=True, other_runs=False, **withheld)
    assert withholds(has_crashed=False, other_runs=True, **withheld)
    assert not withholds(has_crashed=False, other_runs=False, **withheld)


def test_one_of_several_withheld_replicas_can_be_released() -> None:
    assert not withholds(has_crashed=False, directories=(LOST_DIRECTORY, LOST_DIRECTORY))
