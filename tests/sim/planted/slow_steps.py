"""Planted bugs that only show between the steps of a computation, or in a copy of the producer state."""

from ottla.protocol.ids import Offset
from ottla.server.core.log.producers.copies import ProducerCopies
from ottla.server.core.log.producers.producer_log import ProducerLog
from ottla.server.core.log.producers.replay import SegmentReplay
from ottla.server.core.replication.follower import Effect, FollowerReplica, TruncateFullyAndStartAt
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead
from tests.sim.scenarios.worlds import SLOW_STEPS


def _a_follower_commits_its_log_before_emptying_it() -> Plant:
    def too_early(self: FollowerReplica, leader_start: int, producers: bytes) -> list[Effect]:
        self._committed = Offset(leader_start)
        return [TruncateFullyAndStartAt(self._committed, producers)]

    return instead(FollowerReplica, "_truncate_fully", too_early)


def _a_stale_copy_survives_a_truncation() -> Plant:
    return instead(ProducerCopies, "truncate_to", lambda self, offset: None)


def _a_copy_is_labelled_with_the_high_watermark() -> Plant:
    def mislabelled(self: ProducerLog) -> None:
        committed = self.state.unreplicated.high_watermark
        self.copies.update(self.state.producers, committed, committed)

    return instead(ProducerLog, "take_copy", mislabelled)


def _a_truncation_replays_no_batches() -> Plant:
    return instead(SegmentReplay, "steps", lambda self, start, end: iter(()))


BUGS = (
    PlantedBug(
        "a follower commits its log before emptying it",
        [Invariant.LOG_MATCHING],
        _a_follower_commits_its_log_before_emptying_it,
        SLOW_STEPS,
    ),
    PlantedBug(
        "a stale copy survives a truncation",
        [Invariant.PRODUCER_STATE],
        _a_stale_copy_survives_a_truncation,
        SLOW_STEPS,
    ),
    PlantedBug(
        "a copy is labelled with the high watermark",
        [Invariant.PRODUCER_STATE],
        _a_copy_is_labelled_with_the_high_watermark,
        SLOW_STEPS,
    ),
    PlantedBug(
        "a truncation replays no batches",
        [Invariant.PRODUCER_STATE],
        _a_truncation_replays_no_batches,
        SLOW_STEPS,
    ),
)
