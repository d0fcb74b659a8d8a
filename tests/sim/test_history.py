"""Tests that the client history of a single-node simulation reports contradictions."""

import pytest

from ottla.protocol.ids import TopicPartition
from ottla.sim.history import Acknowledged, History
from ottla.sim.invariants import Violation

NAME = TopicPartition("topic", 0)


def acknowledged(history: History, offset: int, value: bytes) -> None:
    history.acknowledge(NAME, offset, Acknowledged(b"key", value, 0.0))


def test_an_offset_is_acknowledged_for_only_one_record() -> None:
    history = History()
    acknowledged(history, 5, b"a")
    acknowledged(history, 5, b"a")
    with pytest.raises(Violation, match="IDEMPOTENCE"):
        acknowledged(history, 5, b"b")


def test_a_record_is_read_with_its_acknowledged_value() -> None:
    history = History()
    acknowledged(history, 5, b"a")
    history.record_read(NAME, 5, b"a", 6)
    with pytest.raises(Violation, match="CONSISTENT_READS"):
        history.record_read(NAME, 5, b"b", 6)


def test_consumers_read_only_below_the_high_watermark() -> None:
    with pytest.raises(Violation, match="ISOLATION"):
        History().record_read(NAME, 5, b"a", 5)


def test_a_high_watermark_decreases_only_after_a_power_loss() -> None:
    history = History()
    history.record_high_watermark("client", NAME, 9)
    with pytest.raises(Violation, match="HIGH_WATERMARK"):
        history.record_high_watermark("client", NAME, 8)
    history.of(NAME).forget(range(8, 100))
    history.record_high_watermark("client", NAME, 8)


def test_a_committed_offset_decreases_only_after_a_power_loss() -> None:
    history = History()
    history.record_commit("group", NAME, 7)
    history.check_commit("group", NAME, 7)
    with pytest.raises(Violation, match="COMMITTED_OFFSETS"):
        history.check_commit("group", NAME, 6)
    history.lose_power()
    history.check_commit("group", NAME, 6)


def test_a_partition_has_only_one_owner_per_generation() -> None:
    history = History()
    history.record_owner("group", 1, NAME, "a")
    history.record_owner("group", 2, NAME, "b")
    with pytest.raises(Violation, match="EXCLUSIVE_ASSIGNMENT"):
        history.record_owner("group", 1, NAME, "b")
