"""A stateful task stays with its owner until the next owner has warmed it up (KIP-1071)."""

from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.streams_topology import Topology
from ottla.server.core.groups.tasks.task import Tasks
from tests.server.core.groups.applications import Application, override, subtopology, tasks, with_changelog
from tests.server.core.groups.members import commits

END, ACCEPTABLE_LAG = 50_000, 10_000
ALL = tasks(0, 1, 2, 3)
WARMING_UP = {"a": Tasks(ALL), "b": Tasks(warmup=tasks(2, 3))}
BALANCED = {"a": Tasks(tasks(0, 1)), "b": Tasks(tasks(2, 3))}


def report(*partitions: int, lag: int = 0, end: int = END) -> dict[str, Any]:
    """Return the fields of a heartbeat that reports offsets."""
    return {
        "restored_offsets": dict.fromkeys(tasks(*partitions), end - lag),
        "end_offsets": dict.fromkeys(tasks(*partitions), end),
    }


@pytest.fixture
def alone() -> Application:
    """Member `a` has all tasks."""
    application = Application(with_changelog())
    application.join("a")
    application.settle()
    return application


@pytest.fixture
def warming(alone: Application) -> Application:
    """Member `b` has joined, and warms up two tasks."""
    alone.join("b", **report())
    assert alone.settle("Reconciling") == WARMING_UP
    return alone


def test_tasks_move_when_their_lag_is_acceptable(warming: Application) -> None:
    warming.beat("b", **report(2, 3, lag=ACCEPTABLE_LAG + 1))
    for _ in range(100):
        assert warming.settle("Reconciling") == WARMING_UP
    warming.beat("b", **report(2, 3, lag=ACCEPTABLE_LAG))
    assert warming.settle() == BALANCED


def test_heartbeats_write_no_records_during_a_warmup(warming: Application) -> None:
    written = len(warming.coordinator.log)
    warming.beat("b", **report(2, 3, lag=END))
    warming.settle("Reconciling")
    assert len(warming.coordinator.log) == written


def test_the_number_of_concurrent_warmups_is_limited(alone: Application) -> None:
    override(alone.coordinator, "num.warmup.replicas", 1)
    alone.join("b", **report())
    assert alone.settle("Reconciling")["b"] == Tasks(warmup=tasks(2))
    alone.beat("b", **report(2))
    assert alone.settle("Reconciling")["b"] == Tasks(tasks(2), warmup=tasks(3))
    override(alone.coordinator, "num.warmup.replicas", 0)
    assert alone.settle() == BALANCED


def test_a_late_commit_from_the_former_owner_is_rejected(warming: Application) -> None:
    late = commits(7, topic="t", partition=2, member_id="a", generation=warming.epochs["a"], version=9)
    warming.beat("b", **report(2, 3))
    warming.settle()
    assert warming.coordinator.ask(late).error is ErrorCode.STALE_MEMBER_EPOCH


def test_tasks_with_little_state_move_immediately(alone: Application) -> None:
    alone.beat("a", end_offsets=dict.fromkeys(ALL, ACCEPTABLE_LAG))
    alone.join("b", **report())
    assert alone.settle() == BALANCED


def test_tasks_move_immediately_within_a_process(alone: Application) -> None:
    alone.join("b", process_id="process-a", **report())
    assert alone.settle() == BALANCED


def test_tasks_move_immediately_to_a_member_that_reports_no_offsets(alone: Application) -> None:
    alone.join("b")
    assert alone.settle() == BALANCED


def test_tasks_without_a_changelog_warm_up_only_if_their_owner_reports_state() -> None:
    application, topology = Application(with_changelog()), Topology(0, (subtopology("0", "t"),))
    application.join("a", topology=topology, **report(3))
    application.settle()
    application.join("b", topology=topology, **report())
    assert application.settle("Reconciling")["b"] == Tasks(tasks(2), warmup=tasks(3))


def test_waiting_for_an_unknown_lag_times_out(warming: Application) -> None:
    warming.beat("b", **report(2, 3, end=2**63 - 1))
    for _ in range(19):  # until shortly before the offset interval and the session timeout have passed
        assert warming.settle("Reconciling") == WARMING_UP
    assert warming.settle() == BALANCED


@pytest.mark.parametrize(("leaves", "stays"), ["ab", "ba"])
def test_a_warmup_ends_when_a_member_leaves(warming: Application, leaves: str, stays: str) -> None:
    warming.leave(leaves)
    assert warming.settle() == {stays: Tasks(ALL)}


def test_the_owner_keeps_its_tasks_while_the_next_target_assignment_is_delayed(warming: Application) -> None:
    override(warming.coordinator, "assignment.interval.ms", 15_000)
    warming.leave("b")
    warming.beat("a")
    assert warming.tasks == {"a": Tasks(ALL)}


def test_a_warmup_survives_a_coordinator_change(warming: Application) -> None:
    warming.coordinator = warming.coordinator.reload()
    warming.beat("a")
    warming.beat("b", **report(2, 3, lag=END))
    assert warming.settle("Reconciling") == WARMING_UP
    warming.beat("b", **report(2, 3))
    assert warming.settle() == BALANCED


def test_a_task_keeps_its_standby_during_a_warmup(alone: Application) -> None:
    override(alone.coordinator, "num.standby.replicas", 1)
    alone.join("b")
    before = dict(alone.settle())
    alone.join("c", **report())
    after = alone.settle("Reconciling")
    (moving,) = after["c"].warmup
    assert [moving in after[each].standby for each in "ab"] == [
        moving in before[each].standby for each in "ab"
    ]
