"""Tests for the checker of consumer group assignments and committed offsets."""

import pytest

from ottla.protocol.ids import TopicPartition
from ottla.sim.cluster.group_checker import GroupChecker
from ottla.sim.invariants import Violation

T0, T1 = TopicPartition("t", 0), TopicPartition("t", 1)


@pytest.fixture
def group() -> GroupChecker:
    return GroupChecker([T0, T1], lambda: None)


def test_a_partition_has_only_one_owner_per_generation(group: GroupChecker) -> None:
    group.record_owner("a", 1, [T0])
    group.record_owner("b", 1, [T1])
    group.record_owner("b", 2, [T0, T1])
    with pytest.raises(Violation, match=r"^EXCLUSIVE_ASSIGNMENT: "):
        group.record_owner("a", 2, [T0])


def test_an_acknowledged_commit_must_be_returned(group: GroupChecker) -> None:
    group.committed[T0].write(7, 1.0).acknowledged_s = 2.0
    group.check_commit(T0, 7, asked_s=3.0)
    group.check_commit(T1, None, asked_s=3.0)
    with pytest.raises(Violation, match=r"^COMMITTED_OFFSETS: offset-loss"):
        group.check_commit(T0, None, asked_s=3.0)


def test_an_offset_that_was_never_committed_must_not_be_returned(group: GroupChecker) -> None:
    with pytest.raises(Violation, match=r"^COMMITTED_OFFSETS: offset-loss"):
        group.check_commit(T0, 5, asked_s=1.0)
