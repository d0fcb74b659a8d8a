"""Tests for how a leader maintains the high watermark and the ISR."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Offset
from ottla.protocol.uuid import LOST_DIRECTORY
from ottla.server.core.metadata.partitions import MIGRATING
from ottla.server.core.replication.ack_waiters import Committed, Ticked
from ottla.server.core.replication.leader import (
    Fetched,
    IsrResponse,
    LeaderReplica,
    LowWatermarkMoved,
    ProposeIsr,
    StateChanged,
)
from tests.server.core.log.a_log import at
from tests.server.core.replication.a_partition import EPOCH, LAG_MAX_MS, Cluster, a_leader, a_state, fetch


def proposal(leader: LeaderReplica, follower: int, offset: int, ms: int = 0) -> ProposeIsr:
    proposed = [
        e for e in leader.step(Fetched(follower, EPOCH, offset, 0), at(ms)) if isinstance(e, ProposeIsr)
    ]
    assert len(proposed) == 1
    return proposed[0]


def test_a_record_is_committed_once_every_in_sync_replica_has_it() -> None:
    leader = a_leader()
    leader.appended(Offset(5), at())
    fetch(leader, 2, 5)
    assert leader.high_watermark == 0
    fetch(leader, 3, 4)
    assert leader.high_watermark == 4


def test_a_new_leader_reaches_its_epoch_start_when_all_earlier_records_are_committed() -> None:
    leader = a_leader(isr=(1, 2), log_end=7, high_watermark=3)
    assert not leader.has_reached_epoch_start
    fetch(leader, 2, 7)
    assert leader.has_reached_epoch_start


def test_an_out_of_sync_replica_does_not_delay_commits() -> None:
    leader = a_leader(isr=(1, 2))
    leader.appended(Offset(5), at())
    fetch(leader, 2, 5)
    assert leader.high_watermark == 5


def test_nothing_is_committed_while_too_few_replicas_are_in_sync() -> None:
    leader = a_leader(isr=(1,), min_isr=2)
    leader.appended(Offset(5), at())
    assert (leader.high_watermark, leader.has_enough_in_sync_replicas) == (0, False)


def test_min_isr_is_capped_at_the_replication_factor() -> None:
    assert a_leader(min_isr=9).min_isr == 3


def test_a_caught_up_follower_is_proposed_for_the_isr_with_its_broker_epoch() -> None:
    leader = a_leader(isr=(1, 2), log_end=7, high_watermark=7)
    assert fetch(leader, 3, 6) == []
    assert proposal(leader, 3, 7).members == ((1, EPOCH), (2, -1), (3, EPOCH))


def test_a_follower_joins_the_isr_only_after_reaching_the_epoch_start_offset() -> None:
    leader = a_leader(isr=(1, 2), log_end=7, high_watermark=3)
    assert fetch(leader, 3, 5) == []
    assert fetch(leader, 3, 7) == [{1, 2, 3}]


@pytest.mark.parametrize("change", [{"fenced": True}, {"in_controlled_shutdown": True}, {"epoch": EPOCH + 1}])
def test_a_stopping_or_restarted_broker_is_not_proposed_for_the_isr(change: dict[str, object]) -> None:
    cluster = Cluster()
    leader = a_leader(isr=(1, 2), cluster=cluster)
    cluster.change(3, **change)
    assert fetch(leader, 3, 0) == []


def test_a_proposed_isr_member_holds_back_the_high_watermark_before_it_is_accepted() -> None:
    leader = a_leader(isr=(1,))
    proposal(leader, 2, 0)
    leader.appended(Offset(5), at(LAG_MAX_MS * 2))
    assert leader.high_watermark == 0


def test_only_one_isr_proposal_is_in_flight_at_a_time() -> None:
    leader = a_leader(isr=(1,))
    first = proposal(leader, 2, 0)
    assert fetch(leader, 3, 0) == []
    leader.step(IsrResponse(first, ErrorCode.NONE, 5, 1, (1, 2)), at())
    assert leader.isr == {1, 2}
    assert fetch(leader, 3, 0) == [{1, 2, 3}]


def test_a_lagging_follower_holds_back_the_high_watermark_until_it_leaves_the_isr() -> None:
    leader = a_leader()
    leader.appended(Offset(5), at())
    fetch(leader, 2, 5)
    assert leader.step(Ticked(), at(LAG_MAX_MS)) == []
    fetch(leader, 2, 5, LAG_MAX_MS)
    [proposed] = leader.step(Ticked(), at(LAG_MAX_MS + 1))
    assert isinstance(proposed, ProposeIsr)
    assert proposed.isr == {1, 2}
    assert leader.high_watermark == 0
    leader.step(IsrResponse(proposed, ErrorCode.NONE, 5, 1, (1, 2)), at(LAG_MAX_MS + 2))
    assert leader.high_watermark == 5


def test_a_follower_that_reaches_the_previous_log_end_counts_as_caught_up_under_steady_writes() -> None:
    leader = a_leader()
    for second in range(100):
        leader.appended(Offset(second + 1), at(second * 1000))
        for follower in (2, 3):
            fetch(leader, follower, second, second * 1000)
    assert leader.step(Ticked(), at(99_000)) == []


def test_a_rejected_proposal_is_discarded() -> None:
    leader = a_leader(isr=(1,))
    leader.step(IsrResponse(proposal(leader, 2, 0), ErrorCode.INELIGIBLE_REPLICA), at())
    assert fetch(leader, 2, 0) == [{1, 2}]


def test_an_outdated_proposal_holds_back_the_high_watermark_until_new_metadata_arrives() -> None:
    leader = a_leader(isr=(1,))
    leader.step(IsrResponse(proposal(leader, 2, 0), ErrorCode.INVALID_UPDATE_VERSION), at())
    leader.appended(Offset(5), at(LAG_MAX_MS * 2))
    assert leader.high_watermark == 0
    leader.step(StateChanged(a_state(isr=(1,), partition_epoch=1)), at(LAG_MAX_MS * 2))
    assert leader.high_watermark == 5


def test_a_proposal_with_an_unknown_outcome_is_retried() -> None:
    leader = a_leader(isr=(1,))
    proposed = proposal(leader, 2, 0)
    assert leader.step(IsrResponse(proposed, ErrorCode.REQUEST_TIMED_OUT), at()) == [proposed]


def test_metadata_older_than_the_controller_response_is_ignored() -> None:
    leader = a_leader(isr=(1,))
    leader.step(IsrResponse(proposal(leader, 2, 0), ErrorCode.NONE, 5, 2, (1, 2)), at())
    leader.step(StateChanged(a_state(isr=(1,), partition_epoch=1)), at())
    assert leader.isr == {1, 2}


def test_fetches_from_stale_broker_epochs_and_non_replicas_are_rejected() -> None:
    leader = a_leader()
    assert leader.follower_error(2, EPOCH, 5) is ErrorCode.NONE
    assert leader.follower_error(2, EPOCH - 1, 5) is ErrorCode.NOT_LEADER_OR_FOLLOWER
    assert leader.follower_error(4, EPOCH, 5) is ErrorCode.UNKNOWN_LEADER_EPOCH
    assert leader.follower_error(4, EPOCH, -1) is ErrorCode.NOT_LEADER_OR_FOLLOWER


def test_a_follower_of_an_idle_partition_counts_as_caught_up_as_of_its_last_fetch() -> None:
    last_fetch_ms = {2: 0, 3: 0}
    leader = a_leader(last_fetch_ms=last_fetch_ms)
    fetch(leader, 2, 0)
    fetch(leader, 3, 0)
    last_fetch_ms[2] = 5 * LAG_MAX_MS
    leader.appended(Offset(1), at(5 * LAG_MAX_MS))
    [proposed] = leader.step(Ticked(), at(5 * LAG_MAX_MS))
    assert isinstance(proposed, ProposeIsr)
    assert proposed.isr == {1, 2}


def test_the_preferred_read_replica_is_the_most_up_to_date_one_in_the_consumer_rack() -> None:
    cluster = Cluster()
    for broker, rack in ((1, "a"), (2, "b"), (3, "b")):
        cluster.change(broker, rack=rack)
    leader = a_leader(cluster=cluster, log_end=7)
    fetch(leader, 2, 5)
    fetch(leader, 3, 6)
    assert leader.preferred_read_replica("b", 4) == 3
    assert leader.preferred_read_replica("b", 7) is None
    assert leader.preferred_read_replica("a", 4) is leader.preferred_read_replica("c", 4) is None


def test_the_slowest_in_sync_follower_determines_the_high_watermark() -> None:
    leader = a_leader(log_end=9)
    fetch(leader, 3, 5)

    assert leader.step(Fetched(2, EPOCH, 3, -1), at()) == [Committed(Offset(3))]


def test_exactly_the_minimum_number_of_in_sync_replicas_is_enough() -> None:
    assert a_leader(isr=(1, 2), min_isr=2).has_enough_in_sync_replicas


def test_an_append_reports_no_commit_while_too_few_replicas_are_in_sync() -> None:
    assert not a_leader(isr=(1,), min_isr=2).appended(Offset(5), at())


def test_a_leader_without_followers_commits_each_append_and_needs_no_timer() -> None:
    leader = a_leader(min_isr=2)
    leader.step(StateChanged(a_state(isr=(1,), partition_epoch=1, replicas=(1,))), at())

    assert leader.has_enough_in_sync_replicas
    assert leader.appended(Offset(5), at())
    assert (leader.log_end, leader.high_watermark) == (5, 5)
    assert not leader.appended(Offset(5), at())
    assert leader.next_deadline() is None


def test_a_follower_that_has_never_caught_up_does_not_delay_commits() -> None:
    leader = a_leader(isr=(1, 2), log_end=7)
    fetch(leader, 3, 0)
    fetch(leader, 2, 7)

    assert leader.high_watermark == 7


def test_a_proposal_delays_commits_only_for_its_own_members() -> None:
    leader = a_leader(isr=(1,))
    proposal(leader, 2, 0)
    leader.appended(Offset(5), at(LAG_MAX_MS * 2))
    fetch(leader, 2, 3, LAG_MAX_MS * 2)

    assert leader.high_watermark == 3


@pytest.mark.parametrize(("is_fenced", "high_watermark"), [(False, 0), (True, 5)])
def test_a_caught_up_follower_that_awaits_its_proposal_delays_commits_unless_it_is_fenced(
    is_fenced: bool, high_watermark: int
) -> None:
    cluster = Cluster()
    cluster.change(3, fenced=is_fenced)
    leader = a_leader(isr=(1,), cluster=cluster)
    proposal(leader, 2, 0)
    fetch(leader, 3, 0)

    leader.appended(Offset(5), at())
    fetch(leader, 2, 5)

    assert leader.high_watermark == high_watermark


def test_an_isr_member_is_stable_only_while_no_change_is_pending() -> None:
    leader = a_leader(isr=(1, 2))
    assert leader.has_stable_isr_member(2)
    assert not leader.has_stable_isr_member(3)

    proposal(leader, 3, 0)
    assert not leader.has_stable_isr_member(2)


def test_lagging_followers_are_checked_at_least_twice_within_the_lag_limit() -> None:
    leader = a_leader()
    now_ms = 0
    for _ in range(3):
        deadline_ms = leader.next_deadline()
        assert deadline_ms is not None
        assert now_ms < deadline_ms <= now_ms + LAG_MAX_MS // 2
        now_ms = deadline_ms
        leader.step(Ticked(), at(now_ms))


def test_a_lagging_follower_outside_the_isr_causes_no_proposal() -> None:
    leader = a_leader(isr=(1, 2))
    fetch(leader, 2, 0)

    assert leader.step(Ticked(), at(LAG_MAX_MS * 2)) == []


def test_a_lagging_follower_is_not_removed_while_another_proposal_is_in_flight() -> None:
    leader = a_leader(isr=(1, 2))
    proposal(leader, 3, 0)

    assert leader.step(Ticked(), at(LAG_MAX_MS * 2)) == []


def test_a_proposal_that_the_controller_did_not_attempt_can_be_made_again() -> None:
    leader = a_leader(isr=(1,))

    assert leader.step(IsrResponse(proposal(leader, 2, 0), ErrorCode.OPERATION_NOT_ATTEMPTED), at()) == []
    assert fetch(leader, 2, 0) == [{1, 2}]


@pytest.mark.parametrize(
    "error",
    [
        ErrorCode.UNKNOWN_TOPIC_ID,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.FENCED_LEADER_EPOCH,
        ErrorCode.INVALID_UPDATE_VERSION,
        ErrorCode.INVALID_REQUEST,
        ErrorCode.NEW_LEADER_ELECTED,
    ],
)
def test_an_outdated_proposal_is_neither_retried_nor_replaced(error: ErrorCode) -> None:
    leader = a_leader(isr=(1,))

    assert leader.step(IsrResponse(proposal(leader, 2, 0), error), at()) == []
    assert fetch(leader, 3, 0) == []


def test_a_late_response_to_an_earlier_proposal_is_ignored() -> None:
    leader = a_leader(isr=(1,))
    earlier = proposal(leader, 2, 0)
    leader.step(StateChanged(a_state(isr=(1, 2), partition_epoch=1)), at())
    assert proposal(leader, 3, 0).partition_epoch == 1

    leader.step(IsrResponse(earlier, ErrorCode.NONE, 5, 1, (1, 2)), at())

    assert leader.isr == {1, 2}
    assert not leader.has_stable_isr_member(2)


def test_the_isr_of_another_leader_epoch_is_not_adopted() -> None:
    leader = a_leader(isr=(1,))
    leader.step(IsrResponse(proposal(leader, 2, 0), ErrorCode.NONE, 6, 1, (2, 3)), at())

    assert leader.isr == {1}


def test_metadata_that_repeats_the_current_state_does_not_end_a_proposal() -> None:
    leader = a_leader(isr=(1,))
    proposal(leader, 2, 0)
    leader.step(StateChanged(a_state(isr=(1,))), at())

    assert fetch(leader, 3, 0) == []


def test_a_reassignment_keeps_the_progress_of_the_remaining_followers() -> None:
    leader = a_leader(log_end=5)
    fetch(leader, 2, 5)

    leader.step(StateChanged(a_state(isr=(1, 2), partition_epoch=1, replicas=(1, 2, 4))), at())

    assert leader.high_watermark == 5
    assert leader.follower_error(3, EPOCH, 5) is ErrorCode.UNKNOWN_LEADER_EPOCH
    assert leader.follower_error(4, EPOCH, 5) is ErrorCode.NONE


def test_an_unregistered_follower_can_fetch_but_counts_for_nothing() -> None:
    cluster = Cluster()
    cluster.unregister(3)
    leader = a_leader(isr=(1, 2), cluster=cluster)
    leader.step(Fetched(2, EPOCH, 0, 4), at())

    assert leader.follower_error(3, EPOCH, 5) is ErrorCode.NONE
    assert fetch(leader, 3, 0) == []
    assert leader.low_watermark(Offset(9)) == 4


def test_an_unregistered_leader_has_neither_a_broker_epoch_nor_a_rack() -> None:
    cluster = Cluster()
    cluster.unregister(1)
    cluster.change(2, rack="a")
    leader = a_leader(isr=(1, 2), cluster=cluster)
    fetch(leader, 2, 0)

    assert proposal(leader, 3, 0).members[0] == (1, -1)
    assert leader.preferred_read_replica("a", 0) == 2


def test_a_broker_epoch_is_checked_only_if_it_is_sent_and_the_registration_is_active() -> None:
    cluster = Cluster()
    cluster.change(3, fenced=True)
    leader = a_leader(cluster=cluster)

    assert leader.follower_error(2, -1, 5) is ErrorCode.NONE
    assert leader.follower_error(3, EPOCH - 1, 5) is ErrorCode.NONE


@pytest.mark.parametrize(
    ("leader_rack", "isr", "is_fenced", "preferred"),
    [
        ("a", (1, 2), False, 2),
        ("b", (1, 2), False, None),
        ("a", (1, 3), False, None),
        ("a", (1, 2), True, None),
    ],
    ids=["in sync", "leader in the same rack", "out of sync", "fenced"],
)
def test_a_consumer_is_redirected_only_to_a_healthy_follower_that_is_closer_than_the_leader(
    leader_rack: str, isr: tuple[int, ...], is_fenced: bool, preferred: int | None
) -> None:
    cluster = Cluster()
    cluster.change(1, rack=leader_rack)
    cluster.change(2, rack="b", fenced=is_fenced)
    leader = a_leader(isr, cluster=cluster, log_end=7)
    fetch(leader, 2, 5)

    assert leader.preferred_read_replica("b", 5) == preferred


def test_the_low_watermark_is_the_lowest_log_start_among_live_replicas() -> None:
    cluster = Cluster()
    leader = a_leader(cluster=cluster, log_end=9, high_watermark=9)
    assert leader.step(Fetched(2, EPOCH, 9, 6), at()) == [LowWatermarkMoved()]
    assert leader.step(Fetched(2, EPOCH, 9, 6), at()) == []
    leader.step(Fetched(3, EPOCH, 9, 2), at())
    assert leader.low_watermark(Offset(8)) == 2

    cluster.change(3, fenced=True)
    assert leader.low_watermark(Offset(8)) == 6
    assert leader.low_watermark(Offset(5)) == 5


def test_followers_are_ahead_only_while_every_in_sync_one_is_fetching_past_the_recovery_point() -> None:
    last_fetch_ms = {2: LAG_MAX_MS, 3: LAG_MAX_MS}
    leader = a_leader(log_end=9, last_fetch_ms=last_fetch_ms)
    fetch(leader, 2, 9)
    fetch(leader, 3, 5)
    assert leader.followers_are_ahead(Offset(4), at(LAG_MAX_MS))
    assert not leader.followers_are_ahead(Offset(5), at(LAG_MAX_MS))

    last_fetch_ms[3] = 0
    assert not leader.followers_are_ahead(Offset(4), at(LAG_MAX_MS))

    leader.step(StateChanged(a_state(isr=(1, 2), partition_epoch=1)), at(LAG_MAX_MS))
    assert leader.followers_are_ahead(Offset(4), at(LAG_MAX_MS))

    leader.step(StateChanged(a_state(isr=(1,), partition_epoch=2)), at(LAG_MAX_MS))
    assert not leader.followers_are_ahead(Offset(4), at(LAG_MAX_MS))


def test_a_follower_whose_directory_has_failed_is_not_proposed_for_the_isr() -> None:
    leader = a_leader(isr=(1, 2))
    failed = a_state(isr=(1, 2), partition_epoch=1, directories=(MIGRATING, MIGRATING, LOST_DIRECTORY))
    leader.step(StateChanged(failed), at())

    assert fetch(leader, 3, 0) == []
