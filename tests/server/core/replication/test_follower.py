"""Tests for how a follower keeps its log identical to the leader's."""

import pytest

from ottla.client.core.admin import offsets
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Offset
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.replication.follower import (
    AdvanceLogStart,
    Append,
    AppendFailed,
    Effect,
    FollowerReplica,
    LeaderResponse,
    Locate,
    Located,
    OffsetSpec,
    TruncateFullyAndStartAt,
    TruncateTo,
)
from tests.server.core.log.a_log import a_batch, a_log, at, put, put_each

BACKOFF_MS = 1_000


def a_follower(log: PartitionLog | None = None, high_watermark: int = 0) -> FollowerReplica:
    return FollowerReplica(2, 9, log or a_log(), high_watermark=Offset(high_watermark), backoff_ms=BACKOFF_MS)


def a_log_of_epochs(*epochs: int) -> PartitionLog:
    """Return batches with one record each."""
    log = a_log()
    for epoch in epochs:
        put(log, a_batch(b"x"), epoch=epoch)
    return log


def test_a_follower_fetches_from_its_log_end_offset_with_its_last_epoch() -> None:
    assert a_follower(a_log_of_epochs(0, 0, 3)).position(at()) == (3, 3, 0)
    assert a_follower().position(at()) == (0, -1, 0)


def test_the_follower_high_watermark_never_exceeds_the_log_end_offset() -> None:
    log = a_log_of_epochs(0, 0)
    follower = a_follower(log)
    assert follower.step(LeaderResponse(2, records=b"more", high_watermark=3), at()) == [Append(b"more")]
    assert follower.high_watermark == 2
    put_each(log, [b"c", b"d"])
    assert follower.high_watermark == 3


def test_a_follower_deletes_the_records_that_the_leader_has_deleted() -> None:
    follower = a_follower(a_log_of_epochs(0, 0), high_watermark=2)
    assert follower.step(LeaderResponse(2, high_watermark=2, log_start=1), at()) == [
        AdvanceLogStart(Offset(1))
    ]


def test_a_diverging_log_is_truncated_to_the_end_of_the_last_common_epoch() -> None:
    follower = a_follower(a_log_of_epochs(0, 0, 0, 2, 2), high_watermark=5)
    assert follower.step(LeaderResponse(5, diverging=(0, 2)), at()) == [TruncateTo(Offset(2))]
    assert follower.high_watermark == 2


def test_a_follower_that_lacks_the_diverging_epoch_truncates_to_the_end_of_the_previous_one() -> None:
    follower = a_follower(a_log_of_epochs(0, 0, 4))
    assert follower.step(LeaderResponse(3, diverging=(2, 9)), at()) == [TruncateTo(Offset(2))]


@pytest.mark.parametrize(
    ("own_start", "leader_start", "effect"),
    [
        (0, 2, Locate(OffsetSpec.EARLIEST)),
        (0, 3, Locate(OffsetSpec.EARLIEST)),
        (0, 1, TruncateTo(Offset(2))),
        (2, 2, TruncateTo(Offset(2))),
    ],
)
def test_a_diverging_log_is_reset_if_only_the_leader_has_deleted_all_common_records(
    own_start: int, leader_start: int, effect: Effect
) -> None:
    log = a_log_of_epochs(0, 0, 0, 0)
    log.advance_log_start(Offset(own_start))
    (found,) = a_follower(log).step(LeaderResponse(4, log_start=leader_start, diverging=(0, 2)), at())
    assert (type(found), found) == (type(effect), effect)


def test_diverged_records_do_not_count_as_committed_while_the_log_waits_to_be_emptied() -> None:
    log = a_log_of_epochs(0, 0, 0, 0)
    follower = a_follower(log, high_watermark=1)

    follower.step(LeaderResponse(4, log_start=9, diverging=(0, 2)), at())
    effects = follower.step(Located(OffsetSpec.EARLIEST, 9), at())
    assert (effects, follower.high_watermark) == ([TruncateFullyAndStartAt(Offset(9), b"")], 1)

    log.truncate_fully_and_start_at(Offset(9), at())
    assert follower.high_watermark == 9


def test_uncommitted_records_that_the_leader_deleted_before_comparing_them_are_discarded() -> None:
    follower = a_follower(a_log_of_epochs(0, 0, 0), high_watermark=1)
    response = LeaderResponse(3, records=b"more", high_watermark=4, log_start=3)
    assert follower.step(response, at()) == [Locate(OffsetSpec.EARLIEST)]

    effects = follower.step(Located(OffsetSpec.EARLIEST, 3, producers=b"snapshot"), at())
    assert (effects, follower.high_watermark) == ([TruncateFullyAndStartAt(Offset(3), b"snapshot")], 1)


def test_a_diverged_log_is_not_emptied_until_the_leader_has_sent_its_producers() -> None:
    follower = a_follower(a_log_of_epochs(0, 0, 0, 0))
    diverged = LeaderResponse(4, log_start=3, diverging=(0, 2))
    follower.step(diverged, at())

    assert follower.step(Located(OffsetSpec.EARLIEST, -1, ErrorCode.NETWORK_EXCEPTION), at()) == []
    assert follower.step(diverged, at(60_000)) == [Locate(OffsetSpec.EARLIEST)]


def test_a_diverged_log_is_emptied_without_producers_if_a_kafka_leader_denies_the_request() -> None:
    follower = a_follower(a_log_of_epochs(0, 0, 0, 0))
    follower.step(LeaderResponse(4, log_start=3, diverging=(0, 2)), at())

    denied = Located(OffsetSpec.EARLIEST, -1, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    assert follower.step(denied, at()) == [TruncateFullyAndStartAt(Offset(3), b"")]


@pytest.mark.parametrize(("high_watermark", "has_fetched_before"), [(3, False), (1, True)])
def test_records_that_the_leader_has_deleted_are_kept_if_they_were_committed_or_compared(
    high_watermark: int, has_fetched_before: bool
) -> None:
    follower = a_follower(a_log_of_epochs(0, 0, 0), high_watermark)
    if has_fetched_before:
        follower.step(LeaderResponse(3, high_watermark=1, log_start=0), at())

    (effect,) = follower.step(LeaderResponse(3, high_watermark=3, log_start=3), at())
    assert isinstance(effect, AdvanceLogStart)


def test_a_log_that_extends_past_the_leader_log_end_is_truncated() -> None:
    follower = a_follower(a_log_of_epochs(0, 0, 0))
    assert follower.step(LeaderResponse(3, ErrorCode.OFFSET_OUT_OF_RANGE), at()) == [
        Locate(OffsetSpec.LATEST)
    ]
    assert follower.position(at()) is None
    assert follower.step(Located(OffsetSpec.LATEST, 1), at()) == [TruncateTo(Offset(1))]


def test_a_log_that_ends_before_the_leader_log_start_is_reset_to_that_offset() -> None:
    follower = a_follower(a_log_of_epochs(0, 0, 0))
    follower.step(LeaderResponse(3, ErrorCode.OFFSET_OUT_OF_RANGE), at())
    assert follower.step(Located(OffsetSpec.LATEST, 90), at()) == [Locate(OffsetSpec.EARLIEST)]
    located = Located(OffsetSpec.EARLIEST, 50, producers=b"snapshot")
    assert follower.step(located, at()) == [TruncateFullyAndStartAt(Offset(50), b"snapshot")]


def test_a_partition_with_an_error_is_fetched_again_after_a_backoff() -> None:
    follower = a_follower()
    follower.step(LeaderResponse(0, ErrorCode.NOT_LEADER_OR_FOLLOWER), at())
    assert follower.position(at(BACKOFF_MS - 1)) is None
    assert follower.position(at(BACKOFF_MS)) is not None


def test_a_fenced_follower_waits_for_new_metadata() -> None:
    follower = a_follower()
    follower.step(LeaderResponse(0, ErrorCode.FENCED_LEADER_EPOCH), at())
    assert (follower.position(at(10**6)), follower.next_deadline()) == (None, None)


def test_a_stale_fetch_response_is_ignored() -> None:
    assert a_follower(a_log_of_epochs(0)).step(LeaderResponse(0, records=b"x"), at()) == []


def test_a_follower_is_behind_only_while_it_lacks_committed_records() -> None:
    assert a_follower(a_log_of_epochs(0, 0), high_watermark=3).is_behind
    assert not a_follower(a_log_of_epochs(0, 0), high_watermark=2).is_behind


def test_a_response_without_news_has_no_effects() -> None:
    assert a_follower().step(LeaderResponse(0, high_watermark=0, log_start=0), at()) == []


def test_a_follower_does_not_fetch_during_a_truncation() -> None:
    follower = a_follower()
    follower.is_truncating = True

    assert (follower.position(at()), follower.next_deadline()) == (None, None)


def test_a_follower_neither_fetches_nor_appends_while_it_asks_for_the_leader_offsets() -> None:
    follower = a_follower()
    follower.step(LeaderResponse(0, ErrorCode.OFFSET_OUT_OF_RANGE), at())

    assert follower.next_deadline() is None
    assert follower.step(LeaderResponse(0, records=b"late"), at()) == []


def test_a_failed_append_is_fetched_again_after_a_backoff() -> None:
    follower = a_follower()

    assert follower.step(AppendFailed(), at(5)) == []
    assert follower.next_deadline() == 5 + BACKOFF_MS


def test_a_failed_offset_lookup_changes_nothing_and_backs_off() -> None:
    follower = a_follower(a_log_of_epochs(0, 0))
    follower.step(LeaderResponse(2, ErrorCode.OFFSET_OUT_OF_RANGE), at())

    assert follower.step(Located(OffsetSpec.LATEST, -1, ErrorCode.NOT_LEADER_OR_FOLLOWER), at()) == []
    assert follower.next_deadline() == BACKOFF_MS


def test_a_fenced_response_has_no_effects() -> None:
    assert a_follower().step(LeaderResponse(0, ErrorCode.FENCED_LEADER_EPOCH), at()) == []


@pytest.mark.parametrize("leader_start", [0, 3])
def test_a_log_is_kept_if_its_end_turns_out_to_be_within_the_leader_log(leader_start: int) -> None:
    follower = a_follower(a_log_of_epochs(0, 0, 0))
    follower.step(LeaderResponse(3, ErrorCode.OFFSET_OUT_OF_RANGE), at())

    assert follower.step(Located(OffsetSpec.LATEST, 3), at()) == [Locate(OffsetSpec.EARLIEST)]
    assert follower.step(Located(OffsetSpec.EARLIEST, leader_start), at()) == []


def test_records_in_tiered_storage_are_skipped_and_count_as_committed() -> None:
    follower = a_follower()
    moved = LeaderResponse(0, ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE)
    assert follower.step(moved, at()) == [Locate(OffsetSpec.EARLIEST_LOCAL)]

    follower.skip_to(Offset(50))

    assert follower.is_behind
    assert follower.step(Located(OffsetSpec.EARLIEST_LOCAL, 50), at()) == []


def test_the_end_of_an_epoch_that_the_follower_lacks_says_nothing_about_its_earlier_epochs() -> None:
    follower = a_follower(a_log_of_epochs(0, 0, 0, 4))

    assert follower.step(LeaderResponse(4, diverging=(2, 2)), at()) == [TruncateTo(Offset(3))]


def test_a_follower_that_cannot_place_the_diverging_epoch_truncates_to_the_leader_offset() -> None:
    follower = a_follower(a_log_of_epochs(0, 0, 0))

    assert follower.step(LeaderResponse(3, log_start=0, diverging=(2, 1)), at()) == [TruncateTo(Offset(1))]


def test_a_follower_asks_for_offsets_with_the_same_timestamps_as_an_admin_client() -> None:
    assert [spec.value for spec in OffsetSpec] == [offsets.LATEST, offsets.EARLIEST, offsets.EARLIEST_LOCAL]
