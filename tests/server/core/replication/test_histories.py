"""Tests that random replica histories with faults never lose a committed record and end with identical
logs."""

from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Offset
from ottla.server.core.replication import ack_waiters, leader
from ottla.server.core.replication.follower import FollowerReplica
from ottla.server.core.replication.follower_state import FollowerState
from ottla.server.core.replication.leader import LeaderReplica
from tests.server.core.replication.partition_history import run_history
from tests.support.seeded import EFFORT, PlantedBug, blocks


@pytest.mark.integration
@pytest.mark.parametrize("block", blocks(4, quick=2))
def test_invariants_hold_in_random_replica_histories(block: int) -> None:
    for seed in range(block * 50, block * 50 + 50):
        run_history(seed)


@pytest.mark.slow
@pytest.mark.parametrize("block", range(3 * EFFORT))
def test_invariants_hold_in_hundreds_of_replica_histories(block: int) -> None:
    for seed in range(10_000 + block * 250, 10_250 + block * 250):
        run_history(seed)


def a_follower_truncates_to_its_high_watermark(patch: pytest.MonkeyPatch) -> None:
    """KIP-101."""
    patch.setattr(
        FollowerReplica,
        "_truncate_to_common_offset",
        lambda self, *_: self._truncate(self.high_watermark),
    )


def a_joining_follower_does_not_count(patch: pytest.MonkeyPatch) -> None:
    """KIP-497."""
    patch.setattr(
        LeaderReplica, "_is_in_maximal_isr", lambda self, follower, now_ms: follower.broker_id in self.isr
    )


def a_leaving_follower_does_not_count(patch: pytest.MonkeyPatch) -> None:
    counts = LeaderReplica._is_in_maximal_isr

    def may_leave(self: LeaderReplica, follower: FollowerState, now_ms: int) -> bool:
        leaving = self._proposal is not None and follower.broker_id not in self._proposal.isr
        return not leaving and counts(self, follower, now_ms)

    patch.setattr(LeaderReplica, "_is_in_maximal_isr", may_leave)


def every_fetching_follower_is_in_sync(patch: pytest.MonkeyPatch) -> None:
    def add(self: LeaderReplica, follower: FollowerState) -> list[leader.ProposeIsr]:
        if follower.broker_id in self.isr or self._proposal is not None or not self._is_eligible(follower):
            return []
        return self._propose(self.isr | {follower.broker_id})

    patch.setattr(LeaderReplica, "_add", add)


def any_incarnation_is_in_sync(patch: pytest.MonkeyPatch) -> None:
    """KIP-903."""
    patch.setattr(LeaderReplica, "_epoch_of", lambda self, member: -1)
    patch.setattr(LeaderReplica, "follower_error", lambda self, *follower: ErrorCode.NONE)


def a_record_is_acknowledged_too_early(patch: pytest.MonkeyPatch) -> None:
    pop = ack_waiters._pop_through
    patch.setattr(ack_waiters, "_pop_through", lambda heap, limit: pop(heap, limit + 1))


def a_new_leader_commits_what_it_has(patch: pytest.MonkeyPatch) -> None:
    begin = LeaderReplica.__init__

    def begin_committed(self: LeaderReplica, *place: Any, **more: Any) -> None:
        begin(self, *place, **{**more, "high_watermark": more["log_end"]})

    patch.setattr(LeaderReplica, "__init__", begin_committed)


def a_follower_knows_more_than_it_has(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(FollowerReplica, "high_watermark", property(lambda self: Offset(self._committed)))


COMPLETE = "replicas in sync have all committed records"
BUGS = (
    PlantedBug(a_follower_truncates_to_its_high_watermark, "committed records are not truncated", 2),
    PlantedBug(a_joining_follower_does_not_count, COMPLETE, 4),
    PlantedBug(a_leaving_follower_does_not_count, "all replicas agree on the committed records", 4),
    PlantedBug(every_fetching_follower_is_in_sync, COMPLETE, 0),
    PlantedBug(any_incarnation_is_in_sync, COMPLETE, 133),
    PlantedBug(a_record_is_acknowledged_too_early, "acknowledged records are committed", 0),
    PlantedBug(a_new_leader_commits_what_it_has, "only the leader commits new records", 5),
    PlantedBug(a_follower_knows_more_than_it_has, "a replica commits only records that it has", 0),
)


@pytest.mark.interpreted
@pytest.mark.integration
@pytest.mark.parametrize("bug", BUGS, ids=str)
def test_a_planted_bug_is_caught(bug: PlantedBug) -> None:
    assert bug.is_found(run_history)


@pytest.mark.parametrize("seed", sorted({bug.seed for bug in BUGS}))
def test_the_seed_that_catches_a_planted_bug_passes_without_the_bug(seed: int) -> None:
    run_history(seed)
