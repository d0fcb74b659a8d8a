"""Random consumer group histories keep the invariants and detect planted bugs."""

from collections.abc import Callable
from typing import Any

import pytest

from ottla.server.core.groups import machine
from ottla.server.core.groups.consumer import heartbeat, members, upgrade
from ottla.server.core.groups.modern.member_assignment import MemberAssignment
from ottla.server.core.groups.modern.reconcile import Heartbeat, TargetAssignment, reconcile
from ottla.server.core.groups.types.consumer import ConsumerGroup
from tests.server.core.groups.consumer_history import ConsumerHistory
from tests.support.seeded import blocks

pytestmark = pytest.mark.integration

Plant = Callable[[pytest.MonkeyPatch], None]


@pytest.mark.parametrize("block", blocks(5, quick=1))
def test_random_histories_keep_the_invariants(block: int) -> None:
    changes = mixed = 0
    for seed in range(block * 20, block * 20 + 20):
        history = ConsumerHistory(seed)
        try:
            history.run(steps=120)
        except AssertionError as broken:
            raise AssertionError(f"seed {seed}: {broken}") from broken
        changes += history.changes
        mixed += history.upgrades
    assert changes > 100, "the histories have enough rebalances"
    assert mixed > 100, "the histories have enough groups with members of both protocols"


def a_partition_is_assigned_before_it_is_released(patch: pytest.MonkeyPatch) -> None:
    def assign_at_once(
        current: MemberAssignment, target: TargetAssignment, sent: Heartbeat, _: Any
    ) -> MemberAssignment:
        return reconcile(current, target, sent, lambda partition: False)

    patch.setattr(heartbeat, "reconcile", assign_at_once)


def a_revocation_is_not_awaited(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Heartbeat, "may_use", lambda heartbeat, partitions: False)


def a_member_leaves_without_a_rebalance(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(members, "increment_epoch", lambda editor: None)


def every_client_may_commit(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(ConsumerGroup, "check_commit", lambda group, command: None)


def loaded_members_have_no_session(patch: pytest.MonkeyPatch) -> None:
    patch.setitem(machine._START_BY_TYPE, ConsumerGroup, lambda *given: None)


def an_upgrade_forgets_the_assignments(patch: pytest.MonkeyPatch) -> None:
    rule = upgrade._convert

    def forget(*given: Any) -> Any:
        return rule(*given)[0], frozenset()

    patch.setattr(upgrade, "_convert", forget)


PLANTS: list[Plant] = [
    a_partition_is_assigned_before_it_is_released,
    a_revocation_is_not_awaited,
    a_member_leaves_without_a_rebalance,
    every_client_may_commit,
    loaded_members_have_no_session,
    an_upgrade_forgets_the_assignments,
]


@pytest.mark.parametrize("plant", PLANTS, ids=lambda plant: plant.__name__)
def test_a_planted_bug_is_found(plant: Plant, monkeypatch: pytest.MonkeyPatch) -> None:
    plant(monkeypatch)
    for seed in range(60):
        try:
            ConsumerHistory(seed).run(steps=120)
        except AssertionError:
            return
    pytest.fail("no seed noticed it")
