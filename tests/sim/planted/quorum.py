"""Planted bugs in `raft` that appear only with several controllers."""

from typing import Any

from ottla.server.core.raft.election import EpochElection
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.replica import Replica
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.rpcs import vote
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead
from tests.sim.planted.scenarios import LAGGING_VOTER
from tests.sim.scenarios.worlds import CLUSTER


class _AlwaysUpToDate(EpochAndOffset):
    def __ge__(self, other: object) -> bool:
        return True


def _voters_do_not_compare_logs() -> Plant:
    return instead(vote, "EpochAndOffset", _AlwaysUpToDate)


def _a_restart_loses_the_vote() -> Plant:
    return instead(Replica, "persist", lambda self: None)


def _a_follower_fetches_beyond_its_synced_records() -> Plant:
    return instead(Replica, "has_unsynced", lambda self: False)


def _a_minority_can_elect_a_leader() -> Plant:
    return instead(EpochElection, "is_won", property(lambda self: True))


def _a_leader_commits_without_followers() -> Plant:
    def at_once(self: Any, own_end_offset: int) -> bool:
        rose = own_end_offset > (self.high_watermark or 0)
        self.high_watermark = max(own_end_offset, self.high_watermark or 0)
        return rose

    return instead(Leader, "advance_high_watermark", at_once)


BUGS = (
    PlantedBug(
        "voters do not compare logs",
        [Invariant.LEADER_COMPLETENESS],
        _voters_do_not_compare_logs,
        CLUSTER,
        scenario=LAGGING_VOTER,
    ),
    PlantedBug("a restart loses the vote", [Invariant.ELECTION_SAFETY], _a_restart_loses_the_vote, CLUSTER),
    PlantedBug(
        "a follower fetches beyond its synced records",
        [Invariant.LEADER_COMPLETENESS],
        _a_follower_fetches_beyond_its_synced_records,
        CLUSTER,
    ),
    PlantedBug(
        "a minority can elect a leader",
        [Invariant.ELECTION_SAFETY],
        _a_minority_can_elect_a_leader,
        CLUSTER,
    ),
    PlantedBug(
        "a leader commits without followers",
        [Invariant.LEADER_COMPLETENESS, Invariant.METADATA_CONSISTENCY],
        _a_leader_commits_without_followers,
        CLUSTER,
    ),
)
