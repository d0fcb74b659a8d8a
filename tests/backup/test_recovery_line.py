"""Tests for which commits a restore point rolls back. Producer 1 commits late, and producer 2 early."""

import pytest

from ottla.backup.copying.recovery_line import Commit, Marker, Sample, markers_to_roll_back
from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition

STATES = TopicPartition("__transaction_state", 0)
OFFSETS = TopicPartition("__consumer_offsets", 0)
BILLS = TopicPartition("bills", 0)
FIRST = ProducerIdAndEpoch(1, 7)
SECOND = ProducerIdAndEpoch(2, 7)
EARLY = Sample({STATES: 0}, {BILLS: 0, OFFSETS: 0}, {STATES: 0})
LATE = Sample({STATES: 9}, {BILLS: 99, OFFSETS: 99}, {STATES: 9})
UNFINISHED = Commit("first", FIRST, STATES, prepared_at=1)
FINISHED = Commit("second", SECOND, STATES, prepared_at=2, completed_at=3)
BILL = Marker(FIRST, BILLS, first_offset=10, offset=12, consumed={})


def consuming(producer: ProducerIdAndEpoch, offset: int) -> Marker:
    return Marker(
        producer, OFFSETS, first_offset=offset, offset=offset + 1, consumed={("group", BILLS): offset}
    )


def test_a_commit_whose_markers_may_be_incomplete_is_rolled_back() -> None:
    assert markers_to_roll_back([BILL], [UNFINISHED], [EARLY, LATE]) == {BILL}


def test_no_restore_point_is_taken_if_a_commit_spans_all_samples() -> None:
    assert markers_to_roll_back([], [UNFINISHED], [LATE]) is None


@pytest.mark.parametrize(("offset", "is_rolled_back"), [(10, False), (11, True)])
def test_a_transaction_is_rolled_back_if_it_read_rolled_back_records(
    offset: int, is_rolled_back: bool
) -> None:
    reader = consuming(SECOND, offset)
    rolled_back = markers_to_roll_back([BILL, reader], [UNFINISHED, FINISHED], [EARLY, LATE])
    assert rolled_back == ({BILL, reader} if is_rolled_back else {BILL})


def test_a_transaction_is_rolled_back_if_it_resumed_from_rolled_back_offsets() -> None:
    markers = [consuming(FIRST, 3), consuming(SECOND, 6)]
    assert markers_to_roll_back(markers, [UNFINISHED, FINISHED], [EARLY, LATE]) == set(markers)


@pytest.mark.parametrize(
    "later", [ProducerIdAndEpoch(1, 8), ProducerIdAndEpoch(0, 1)], ids=["epoch", "new id"]
)
def test_epochs_distinguish_transactions_that_have_no_sample_between_them(later: ProducerIdAndEpoch) -> None:
    marker = Marker(later, BILLS, first_offset=13, offset=14, consumed={})
    commits = [
        Commit("first", FIRST, STATES, prepared_at=1, has_own_epoch=True, completed_at=2),
        Commit("first", later, STATES, prepared_at=4, has_own_epoch=True),
    ]
    assert markers_to_roll_back([BILL, marker], commits, [LATE._replace(states_before={STATES: 0})]) == {
        marker
    }
