"""The simulation's invariants detect each planted bug when run with that bug's seed."""

from typing import Any

import pytest

from ottla.server.core.raft import leader_log, starting, transitions
from ottla.server.core.raft.election import EpochElection
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.replica import Replica
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.roles.unattached import Unattached
from ottla.server.core.raft.rpcs import fetch, vote
from tests.server.core.raft.quorum_history import run_history
from tests.support.seeded import PlantedBug

pytestmark = pytest.mark.integration


class _AlwaysUpToDate(EpochAndOffset):
    def __ge__(self, other: object) -> bool:
        return True


def vote_without_looking_at_the_log(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(vote, "EpochAndOffset", _AlwaysUpToDate)


def vote_before_it_is_durable(patch: pytest.MonkeyPatch) -> None:
    def add_vote(replica: Replica, candidate: Any) -> None:
        state: Any = replica.state
        state.voted_key = candidate
        state.election_deadline_ms = replica.election_deadline()

    patch.setattr(vote, "add_vote", add_vote)


def vote_twice_in_an_epoch(patch: pytest.MonkeyPatch) -> None:
    def can_grant_vote(self: Unattached, candidate: Any, *, is_up_to_date: bool, pre_vote: bool) -> bool:
        return is_up_to_date

    patch.setattr(Unattached, "can_grant_vote", can_grant_vote)


def forget_the_vote_at_a_restart(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Replica, "persist", lambda replica: None)


def commit_entries_of_older_epochs_by_counting(patch: pytest.MonkeyPatch) -> None:
    advance = Leader.advance_high_watermark

    def advance_high_watermark(self: Leader, own_end_offset: int) -> bool:
        start, self.start_offset = self.start_offset, -1
        advanced = advance(self, own_end_offset)
        self.start_offset = start
        return advanced

    patch.setattr(Leader, "advance_high_watermark", advance_high_watermark)


def count_the_leaders_log_before_it_is_synced(patch: pytest.MonkeyPatch) -> None:
    def commit(replica: Replica, leader: Leader) -> None:
        synced, replica.log.synced_offset = replica.log.synced_offset, replica.log.end_offset
        leader_log.commit_as_leader(replica, leader)
        replica.log.synced_offset = synced

    patch.setattr(fetch, "commit_as_leader", commit)


def fetch_before_the_sync(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Replica, "has_unsynced", lambda replica: False)


def win_with_less_than_a_majority(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(EpochElection, "is_won", property(lambda election: True))


def lead_the_old_epoch_again_after_a_restart(patch: pytest.MonkeyPatch) -> None:
    first_state = starting._initial_state

    def again(replica: Replica, remembered: Any) -> Any:
        if remembered.leader_id != replica.node_id:
            return first_state(replica, remembered)
        state = Leader(
            remembered.epoch, replica.local_voter, replica.log.end_offset, [], replica.config, 1 << 60, 0
        )
        state.update_voters_and_observers(replica.voter_set)
        state.has_announced = True
        return state

    patch.setattr(starting, "_initial_state", again)


def send_an_old_high_watermark_before_the_epoch_commits(patch: pytest.MonkeyPatch) -> None:
    become_leader = transitions.become_leader

    def with_old_high_watermark(replica: Replica) -> None:
        become_leader(replica)
        leader = replica.state
        assert isinstance(leader, Leader)
        leader.high_watermark = replica.high_watermark

    for module in (transitions, vote, starting):
        patch.setattr(module, "become_leader", with_old_high_watermark)


BUGS = (
    PlantedBug(vote_without_looking_at_the_log, "a leader has all committed records", 0),
    PlantedBug(vote_before_it_is_durable, "a vote is on disk before the response", 0),
    PlantedBug(vote_twice_in_an_epoch, "a replica votes once per epoch", 12),
    PlantedBug(forget_the_vote_at_a_restart, "a vote is on disk before the response", 0),
    PlantedBug(commit_entries_of_older_epochs_by_counting, "a leader never sends a lower high watermark", 34),
    PlantedBug(count_the_leaders_log_before_it_is_synced, "a leader has all committed records", 50),
    PlantedBug(fetch_before_the_sync, "a voter has synced what it acknowledges", 0),
    PlantedBug(win_with_less_than_a_majority, "an epoch has one leader", 0),
    PlantedBug(lead_the_old_epoch_again_after_a_restart, "one voter leads after the faults", 0),
    PlantedBug(
        send_an_old_high_watermark_before_the_epoch_commits,
        "a leader never sends a lower high watermark",
        3,
    ),
)


@pytest.mark.slow
@pytest.mark.parametrize("bug", BUGS, ids=str)
def test_a_planted_bug_is_found(bug: PlantedBug) -> None:
    assert bug.is_found(run_three)


@pytest.mark.parametrize("seed", sorted({bug.seed for bug in BUGS}))
def test_the_same_seed_passes_without_the_bug(seed: int) -> None:
    run_three(seed)


def run_three(seed: int) -> None:
    run_history(seed, voters=3)
