"""Random streams group histories keep the invariants and detect planted bugs."""

from typing import Any

import pytest

from ottla.server.core.groups import machine
from ottla.server.core.groups.offsets.commit import CommitOffsets
from ottla.server.core.groups.streams import assignment, members, warmup
from ottla.server.core.groups.streams.heartbeat import HeartbeatResponse, StreamsHeartbeat
from ottla.server.core.groups.tasks import reconcile
from ottla.server.core.groups.tasks.progress import TaskOffsets
from ottla.server.core.groups.types.streams import StreamsGroup
from tests.server.core.groups.streams_history import StreamsHistory
from tests.support.seeded import PlantedBug, blocks

pytestmark = pytest.mark.integration


def run(seed: int) -> StreamsHistory:
    history = StreamsHistory(seed)
    history.run(steps=150)
    return history


@pytest.mark.parametrize("block", blocks(5, quick=1))
def test_random_histories_keep_the_invariants(block: int) -> None:
    histories = [run(seed) for seed in range(block * 20, block * 20 + 20)]
    assert sum(history.started for history in histories) > 200, "the histories have enough rebalances"
    assert sum(history.warmups for history in histories) > 5, "the histories have warm-up tasks"
    assert sum(history.version for history in histories) > 1, "the histories have changed topologies"


def a_task_starts_before_its_last_member_has_stopped_it(patch: pytest.MonkeyPatch) -> None:
    rule: Any = reconcile.reconcile
    patch.setattr(assignment, "reconcile", lambda *given: rule(*given[:-1], lambda task, is_active: False))


def members_of_one_process_share_a_task(patch: pytest.MonkeyPatch) -> None:
    rule: Any = reconcile.reconcile

    def check_active_only(*given: Any) -> Any:
        *others, is_taken = given
        return rule(*others, lambda task, is_active: is_active and is_taken(task, is_active))

    patch.setattr(assignment, "reconcile", check_active_only)


def a_revocation_is_not_awaited(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(reconcile, "_may_run", lambda tasks, owned: False)


def a_member_leaves_without_a_rebalance(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(members, "increment_epoch", lambda editor, epochs: None)


def every_client_may_commit(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(StreamsGroup, "check_commit", lambda group, command: None)


def members_commit_in_any_epoch(patch: pytest.MonkeyPatch) -> None:
    rule = StreamsGroup.check_commit

    def check(group: StreamsGroup, command: CommitOffsets) -> None:
        rule(group, command._replace(generation=group.assignment(command.member_id).epoch))

    patch.setattr(StreamsGroup, "check_commit", check)


def tasks_of_a_lost_response_are_not_repeated(patch: pytest.MonkeyPatch) -> None:
    rule = StreamsHeartbeat._response

    def respond(command: StreamsHeartbeat, *given: Any, **options: Any) -> HeartbeatResponse:
        return rule(command._replace(owned=None), *given, **options)

    patch.setattr(StreamsHeartbeat, "_response", respond)


def loaded_members_have_no_session(patch: pytest.MonkeyPatch) -> None:
    patch.setitem(machine._START_BY_TYPE, StreamsGroup, lambda *given: None)


def every_lag_is_acceptable(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(TaskOffsets, "lag", lambda offsets, task: 0 if task in (offsets.ends or {}) else None)


def warmup_tasks_are_not_counted(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(StreamsGroup, "warmup_count", 0)


def a_lag_is_awaited_for_ever(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(warmup, "_expects_lag", lambda editor, member_id: True)


PLANTED = [
    PlantedBug(a_task_starts_before_its_last_member_has_stopped_it, "one member processes a task", 0),
    PlantedBug(members_of_one_process_share_a_task, "processes run a task once", 44),
    PlantedBug(a_revocation_is_not_awaited, "one member processes a task", 33),
    PlantedBug(a_member_leaves_without_a_rebalance, "the members share all tasks", 0),
    PlantedBug(every_client_may_commit, "only the last processor of a task commits", 0),
    PlantedBug(members_commit_in_any_epoch, "only the last processor of a task commits", 0),
    PlantedBug(tasks_of_a_lost_response_are_not_repeated, "the members share all tasks", 2),
    PlantedBug(loaded_members_have_no_session, "assignments converge", 0),
    PlantedBug(every_lag_is_acceptable, "tasks warm up before they move", 5),
    PlantedBug(warmup_tasks_are_not_counted, "warm-up tasks are limited", 8),
    PlantedBug(a_lag_is_awaited_for_ever, "assignments converge", 4),
]


@pytest.mark.parametrize("bug", PLANTED, ids=str)
def test_a_planted_bug_is_found(bug: PlantedBug) -> None:
    assert bug.is_found(run)
