"""Tests for how a leader maintains the high watermark and the ISR."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Offset
from ottla.server.core.replication.ack_waiters import Ticked
from ottla.server.core.replication.leader import Fetched, IsrResponse, LeaderReplica, ProposeIsr, StateChanged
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
