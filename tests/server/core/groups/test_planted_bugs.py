"""Random histories find each of these bugs when it is planted."""

from collections.abc import Callable
from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.server.core.groups.classic import join, rebalance, sync
from ottla.server.core.groups.classic.sync import SyncGroup
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.offsets.commit import CommitOffsets
from ottla.server.core.groups.types.classic import ClassicGroup
from tests.server.core.groups.group_history import History

Plant = Callable[[pytest.MonkeyPatch], None]


def every_client_may_commit(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(ClassicGroup, "check_commit", lambda group, command: None)


def any_generation_may_commit(patch: pytest.MonkeyPatch) -> None:
    rule = ClassicGroup.check_commit

    def check(group: ClassicGroup, command: CommitOffsets) -> None:
        rule(group, command._replace(generation=group.generation))

    patch.setattr(ClassicGroup, "check_commit", check)


def any_generation_may_sync(patch: pytest.MonkeyPatch) -> None:
    rule = SyncGroup._error

    def error(command: SyncGroup, group: ClassicGroup) -> ErrorCode | None:
        return rule(command._replace(generation=group.generation), group)

    patch.setattr(SyncGroup, "_error", error)


def an_assignment_is_not_written(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(sync, "_assign", _without_writing(patch, sync._assign))


def an_empty_group_is_not_written(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(rebalance, "_become_empty", _without_writing(patch, rebalance._become_empty))


def _without_writing(
    patch: pytest.MonkeyPatch, rule: Callable[..., ClassicGroup]
) -> Callable[..., ClassicGroup]:
    def silent(context: GroupsContext, *arguments: Any) -> ClassicGroup:
        with patch.context() as silence:
            silence.setattr(GroupsContext, "write", lambda context, *records: None)
            return rule(context, *arguments)

    return silent


def a_waiting_member_has_no_session(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(rebalance, "renew_session", lambda context, group_id, member: None)


def a_second_request_is_dropped(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(
        join,
        "wait_for_join",
        lambda context, group, member_id, ticket: group._replace(
            joining=group.joining.set(member_id, ticket)
        ),
    )


def a_failed_append_keeps_its_tickets(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(ClassicGroup, "without_tickets", lambda group, tickets: group)


def a_rebalance_keeps_its_syncs_waiting(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(rebalance, "_without_assignments", lambda context, group: group)


PLANTS: list[Plant] = [
    every_client_may_commit,
    any_generation_may_commit,
    any_generation_may_sync,
    an_assignment_is_not_written,
    an_empty_group_is_not_written,
    a_waiting_member_has_no_session,
    a_second_request_is_dropped,
    a_failed_append_keeps_its_tickets,
    a_rebalance_keeps_its_syncs_waiting,
]


@pytest.mark.interpreted
@pytest.mark.integration
@pytest.mark.parametrize("plant", PLANTS, ids=lambda plant: plant.__name__)
def test_a_planted_bug_is_found(plant: Plant, monkeypatch: pytest.MonkeyPatch) -> None:
    plant(monkeypatch)
    for seed in range(60):
        try:
            History(seed).run(steps=120)
        except AssertionError:
            return
    pytest.fail("no seed noticed it")
