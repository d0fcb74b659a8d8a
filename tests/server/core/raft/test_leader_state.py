"""The Raft leader tracks each replica's progress, and counts only voters towards a majority."""

import pytest

from ottla.protocol.wire.messages.begin_quorum_epoch_request import BeginQuorumEpochRequest
from ottla.server.core.raft.config import QuorumConfig
from ottla.server.core.raft.events import Ticked
from ottla.server.core.raft.roles.leader import OBSERVER_SESSION_MS, Leader, ReplicaProgress
from ottla.server.core.raft.voters import ReplicaKey, VoterSet
from tests.server.core.log.a_log import START_MS, at
from tests.server.core.raft.replica_in_memory import (
    LISTENER,
    ReplicaInMemory,
    a_leader,
    address,
    directory,
    dynamic_voters,
    fetch_request,
    sent,
    static_voters,
)

EPOCH_START = 100


def key(node_id: int) -> ReplicaKey:
    return ReplicaKey(node_id, directory(node_id))


def leading(voters: VoterSet) -> Leader:
    """Return the state of node 1, in an epoch that starts at `EPOCH_START`."""
    (local,) = dynamic_voters(1).voters()
    leader = Leader(
        epoch=5,
        local=local,
        start_offset=EPOCH_START,
        granting=[],
        config=QuorumConfig(),
        check_quorum_deadline_ms=0,
        begin_quorum_epoch_deadline_ms=0,
    )
    leader.update_voters_and_observers(voters)
    return leader


def fetch(leader: Leader, replica: ReplicaKey, offset: int) -> bool:
    """Record a fetch, and return whether it advances the high watermark."""
    leader.progress_of(replica).fetched(offset, leader_end=200, now=at())
    return leader.advance_high_watermark(200)


def test_nothing_is_committed_until_a_majority_has_a_record_from_this_epoch() -> None:
    leader = leading(dynamic_voters(1, 2, 3))

    assert not fetch(leader, key(2), EPOCH_START)
    assert fetch(leader, key(2), EPOCH_START + 1)
    assert leader.high_watermark == EPOCH_START + 1


@pytest.mark.parametrize("offset", [140, 150])
def test_the_high_watermark_only_moves_forward(offset: int) -> None:
    leader = leading(dynamic_voters(1, 2, 3))
    fetch(leader, key(2), 150)

    assert not fetch(leader, key(2), offset)
    assert leader.high_watermark == 150


def test_a_voter_with_a_replaced_disk_is_only_an_observer() -> None:
    leader = leading(dynamic_voters(1, 2, 3))
    replaced = ReplicaKey(2, directory(9))

    assert not fetch(leader, replaced, 150)
    leader.update_check_quorum(replaced, mono_ms=1)
    assert leader.check_quorum_deadline_ms == 0


@pytest.mark.parametrize(("voter_ids", "needed"), [((1, 2, 3), 1), ((1, 2, 3, 4, 5), 2), ((2, 3, 4), 2)])
def test_each_quorum_check_needs_new_fetches_from_a_majority(voter_ids: tuple[int, ...], needed: int) -> None:
    leader = leading(dynamic_voters(*voter_ids))
    for now_ms in (1_000, 2_000):
        before_ms = leader.check_quorum_deadline_ms
        for node_id in range(2, 2 + needed):
            assert leader.check_quorum_deadline_ms == before_ms
            leader.update_check_quorum(key(node_id), now_ms)

        assert leader.check_quorum_deadline_ms == now_ms + leader.config.check_quorum_timeout_ms


def test_a_replica_is_caught_up_as_of_the_last_fetch_whose_log_end_it_has_reached() -> None:
    progress = ReplicaProgress(key(2), {})
    assert (progress.last_fetch_wall_ms, progress.last_caught_up_wall_ms) == (-1, -1)

    caught_up_ms = []
    for now_ms, offset, leader_end in [(10, 0, 1), (20, 1, 5), (30, 4, 8), (40, 8, 9), (50, 9, 9)]:
        progress.fetched(offset, leader_end, at(now_ms))
        caught_up_ms.append(progress.last_caught_up_wall_ms - START_MS)

    assert caught_up_ms == [-1 - START_MS, 10, 10, 30, 50]


def test_a_fetch_acknowledges_the_leader() -> None:
    progress = ReplicaProgress(key(2), {})
    before = progress.has_acknowledged
    progress.fetched(0, 5, at())

    assert (before, progress.has_acknowledged) == (False, True)


def test_a_replica_keeps_its_progress_when_it_is_added_to_or_removed_from_the_voters() -> None:
    leader = leading(dynamic_voters(1, 2))
    fetch(leader, key(2), 120)
    fetch(leader, key(3), 130)

    leader.update_voters_and_observers(dynamic_voters(1, 3))

    assert (leader.voters[3].end_offset, leader.voters[3].endpoints) == (130, {LISTENER: address(3)})
    assert list(leader.observers) == [key(2)]
    assert (leader.observers[key(2)].end_offset, leader.observers[key(2)].endpoints) == (120, {})


@pytest.mark.parametrize(
    ("before", "after"),
    [(static_voters(1, 2), dynamic_voters(1, 2)), (dynamic_voters(1, 2), static_voters(1, 2))],
    ids=["gains it", "loses it"],
)
def test_a_voter_is_the_same_replica_with_or_without_its_directory_id(
    before: VoterSet, after: VoterSet
) -> None:
    leader = leading(before)
    fetch(leader, key(2), 120)

    leader.update_voters_and_observers(after)

    assert [progress.key for progress in leader.voters.values()] == [voter.key for voter in after.voters()]
    assert (leader.voters[2].end_offset, leader.observers) == (120, {})


def test_a_voter_with_a_new_directory_does_not_inherit_the_progress_of_the_old_one() -> None:
    leader = leading(dynamic_voters(1, 2))
    fetch(leader, key(2), 120)
    local, other = dynamic_voters(1, 2).voters()

    leader.update_voters_and_observers(VoterSet.of(local, other._replace(key=ReplicaKey(2, directory(9)))))

    assert leader.voters[2].end_offset is None


def test_a_replica_is_never_both_a_voter_and_an_observer() -> None:
    leader = leading(dynamic_voters(1, 2))
    fetch(leader, ReplicaKey(2), 120)

    leader.update_voters_and_observers(static_voters(1, 2))

    assert leader.observers == {}


def test_a_removed_voter_that_never_fetched_is_forgotten_unless_it_is_the_leader() -> None:
    leader = leading(dynamic_voters(1, 2, 3))
    leader.update_voters_and_observers(dynamic_voters(3))

    leader.remove_inactive_observers(OBSERVER_SESSION_MS)

    assert list(leader.observers) == [key(1)]


def test_a_voter_is_silent_once_the_announcement_interval_has_passed_since_its_fetch() -> None:
    leader = leading(dynamic_voters(1, 2))
    fetch(leader, key(2), 120)
    interval_ms = leader.config.begin_quorum_epoch_timeout_ms

    assert leader.voters_without_recent_fetch(interval_ms - 1) == []
    assert leader.voters_without_recent_fetch(interval_ms) == [key(2)]


def test_a_busy_leader_still_wakes_up_for_its_next_announcement() -> None:
    leader = a_leader()
    due_ms = leader.now_ms + leader.config.begin_quorum_epoch_timeout_ms

    assert not sent(leader.step(Ticked(), at_ms=due_ms - 1), BeginQuorumEpochRequest)
    assert leader.core.next_deadline() == due_ms


def test_a_sole_voter_keeps_leading_without_fetches() -> None:
    leader = ReplicaInMemory()
    leader.start()

    leader.step(Ticked(), at_ms=60_000)

    assert (leader.core.leader_id, leader.core.epoch) == (1, 1)
    assert isinstance(leader.core.replica.state, Leader)


def test_one_of_two_voters_resigns_if_the_other_does_not_fetch() -> None:
    leader = a_leader(voter_ids=(1, 2))

    leader.step(Ticked(), at_ms=60_000)

    assert not isinstance(leader.core.replica.state, Leader)


def test_a_leader_that_is_no_longer_a_voter_resigns_only_after_that_change_is_committed() -> None:
    leader = a_leader(dynamic=True)
    replica = leader.core.replica
    replica.voters.voter_sets.add(replica.log.end_offset, dynamic_voters(2, 3))

    leader.step(Ticked())
    leader.ask(fetch_request(2, replica.log.end_offset, last_epoch=1))

    assert isinstance(replica.state, Leader)
