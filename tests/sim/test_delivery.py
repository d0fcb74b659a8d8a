"""Tests that the delivery checker reports every anomaly and accepts valid histories."""

import pytest

from ottla.protocol.ids import TopicPartition
from ottla.sim.checkers.delivery import DeliveryChecker, Sent
from ottla.sim.invariants import Violation

T0, T1 = TopicPartition("t", 0), TopicPartition("t", 1)


@pytest.fixture
def seen() -> DeliveryChecker:
    """Three records of one producer: two are acknowledged and read, the result of the third is unknown."""
    box = DeliveryChecker()
    for number, value in enumerate((b"a", b"b", b"c")):
        box.send(value, Sent(T0, "p", number))
    for offset, value in enumerate((b"a", b"b")):
        box.acknowledge(value, offset)
        box.consume("r", T0, offset, value)
    return box


def test_acknowledged_records_that_were_read_are_valid(seen: DeliveryChecker) -> None:
    seen.check()


def test_a_record_with_an_unknown_outcome_may_be_read(seen: DeliveryChecker) -> None:
    seen.consume("r", T0, 2, b"c")
    seen.check()


def test_a_record_that_was_acknowledged_without_an_offset_is_valid(seen: DeliveryChecker) -> None:
    seen.consume("r", T0, 2, b"c")
    seen.acknowledge(b"c", -1)
    seen.check()


def test_an_acknowledged_record_that_is_never_read_is_reported_as_lost(seen: DeliveryChecker) -> None:
    seen.acknowledge(b"c", 2)
    with pytest.raises(Violation, match=r"^DURABILITY: lost-write"):
        seen.check()


def test_a_record_at_two_offsets_is_reported_as_a_duplicate(seen: DeliveryChecker) -> None:
    seen.consume("r", T0, 2, b"b")
    with pytest.raises(Violation, match=r"^IDEMPOTENCE: duplicate"):
        seen.check()


def test_an_older_record_after_a_newer_one_is_reported_as_out_of_order() -> None:
    box = DeliveryChecker()
    for number, value in enumerate((b"a", b"b")):
        box.send(value, Sent(T0, "p", number))
    box.consume("r", T0, 0, b"b")
    box.consume("r", T0, 1, b"a")
    with pytest.raises(Violation, match=r"^IDEMPOTENCE: nonmonotonic-send"):
        box.check()


def test_a_value_that_was_never_sent_is_reported_as_a_phantom(seen: DeliveryChecker) -> None:
    seen.consume("r", T0, 2, b"x")
    with pytest.raises(Violation, match=r"^DATA_INTEGRITY: phantom"):
        seen.check()


def test_a_rejected_record_must_not_be_read(seen: DeliveryChecker) -> None:
    seen.fail(b"c")
    seen.check()
    seen.consume("r", T0, 2, b"c")
    with pytest.raises(Violation, match=r"^DATA_INTEGRITY: aborted-read"):
        seen.check()


def test_a_record_in_the_wrong_partition_is_reported_as_misrouted(seen: DeliveryChecker) -> None:
    seen.consume("r", T1, 0, b"c")
    with pytest.raises(Violation, match=r"^DATA_INTEGRITY: misroute"):
        seen.check()


def test_an_offset_must_not_have_two_values(seen: DeliveryChecker) -> None:
    with pytest.raises(Violation, match=r"^CONSISTENT_READS: inconsistent-offsets"):
        seen.consume("other", T0, 0, b"c")


def test_a_record_keeps_its_acknowledged_offset(seen: DeliveryChecker) -> None:
    seen.consume("r", T0, 2, b"c")
    seen.acknowledge(b"c", 1)
    with pytest.raises(Violation, match=r"^CONSISTENT_READS: inconsistent-offsets"):
        seen.check()


def test_a_consumer_may_read_from_any_offset_after_a_reset(seen: DeliveryChecker) -> None:
    seen.reset_position("r", T0)
    seen.consume("r", T0, 0, b"a")
    with pytest.raises(Violation, match=r"^CONSISTENT_READS: poll-skip"):
        seen.consume("r", T0, 2, b"c")


@pytest.mark.parametrize(("offset", "anomaly"), [(3, "poll-skip"), (1, "nonmonotonic-poll")])
def test_a_consumer_must_not_skip_or_repeat_records(seen: DeliveryChecker, offset: int, anomaly: str) -> None:
    with pytest.raises(Violation, match=rf"^CONSISTENT_READS: {anomaly}"):
        seen.consume("r", T0, offset, b"c")


def test_deleted_records_are_not_reported_as_lost() -> None:
    box = DeliveryChecker(deleted_below=lambda partition: 1)
    for number, value in enumerate((b"a", b"b")):
        box.send(value, Sent(T0, "p", number))
        box.acknowledge(value, number)
    box.consume("r", T0, 1, b"b")
    box.check()


def test_a_consumer_must_not_skip_records_that_were_not_deleted() -> None:
    box = DeliveryChecker(deleted_below=lambda partition: 1)
    with pytest.raises(Violation, match=r"^CONSISTENT_READS: poll-skip"):
        box.consume("r", T0, 2, b"c")
