"""Tests that tasks are spread evenly, move as little as possible and never run twice."""

from collections import Counter

from hypothesis import given
from hypothesis import strategies as st

from ottla.connect.core.assignment import Assignor, Plan, Share
from ottla.connect.core.task_spec import TaskId

DELAY_MS = 30_000


def tasks(count: int) -> list[TaskId]:
    return [TaskId("c", task) for task in range(count)]


class Group:
    """Workers that follow each plan at once."""

    def __init__(self, *names: str) -> None:
        self.held = {name: tuple[TaskId, ...]() for name in names}
        self.assignor, self.now_ms, self.has_stopped = Assignor("a", DELAY_MS), 0, False
        self.plan: Plan | None = None

    def rebalance(self, count: int) -> Plan:
        members = [Share(name, name[0], held) for name, held in self.held.items()]
        self.plan = self.assignor.plan(
            members,
            tasks(count),
            previous=self.plan,
            has_stopped=lambda _: self.has_stopped,
            now_ms=self.now_ms,
        )
        self.held = {share.member_id: share.tasks for share in self.plan.shares}
        return self.plan

    @property
    def counts(self) -> list[int]:
        return [len(each) for each in self.held.values()]


def test_a_new_worker_gets_tasks_only_after_the_previous_owner_has_stopped_them() -> None:
    group = Group("a")
    group.rebalance(4)
    group.held["b"] = ()
    assert (len(group.rebalance(4).stopping), group.counts) == (2, [2, 0])
    assert (group.rebalance(4).stopping, group.counts) == ((), [2, 2])


def test_adding_tasks_does_not_stop_other_tasks() -> None:
    group = Group("a", "b", "c")
    group.rebalance(4)
    assert (group.rebalance(11).stopping, sorted(group.counts)) == ((), [3, 4, 4])


def test_tasks_from_a_stopped_worker_move_immediately() -> None:
    group = Group("a", "b")
    group.rebalance(4)
    del group.held["b"]
    group.has_stopped = True
    group.rebalance(4)
    assert group.counts == [4]


def test_tasks_from_a_crashed_worker_move_after_the_delay() -> None:
    group = Group("a", "b")
    group.rebalance(4)
    del group.held["b"]
    group.rebalance(4)
    assert (group.counts, group.assignor.deadline_ms) == ([2], DELAY_MS)
    group.now_ms = DELAY_MS
    group.rebalance(4)
    assert (group.counts, group.assignor.deadline_ms) == ([4], None)


def test_a_crashed_worker_that_returns_gets_its_tasks_back() -> None:
    group = Group("a", "b")
    group.rebalance(4)
    before = group.held.pop("b")
    group.rebalance(4)
    group.held["b again"] = ()
    group.rebalance(4)
    assert group.held["b again"] == before


def test_a_task_that_two_workers_hold_is_stopped_on_both() -> None:
    group = Group("a", "b")
    group.held = {"a": tuple(tasks(1)), "b": tuple(tasks(1))}
    assert group.rebalance(1).stopping == tuple(tasks(1))


@given(st.lists(st.tuples(st.sets(st.sampled_from("abcde"), min_size=1), st.integers(0, 12)), max_size=8))
def test_no_task_is_given_to_a_worker_while_another_holds_it(steps: list[tuple[set[str], int]]) -> None:
    group = Group()
    for names, count in steps:
        before = group.held = {name: group.held.get(name, ()) for name in sorted(names)}
        group.now_ms += DELAY_MS // 2
        group.rebalance(count)
        owners = Counter(task for name in names for task in {*before[name], *group.held[name]})
        assert set(owners.values()) <= {1}


@given(st.lists(st.tuples(st.sets(st.sampled_from("abcde"), min_size=1), st.integers(0, 12)), max_size=8))
def test_two_rebalances_spread_all_tasks_evenly(steps: list[tuple[set[str], int]]) -> None:
    group = Group()
    group.has_stopped = True
    for names, count in steps:
        group.held = {name: group.held.get(name, ()) for name in sorted(names)}
        group.rebalance(count)
        group.rebalance(count)
        assert sum(group.counts) == count
        assert max(group.counts) - min(group.counts) <= 1
