"""Planted bugs in advancing the high watermark and waking up pending requests."""

from ottla.protocol.ids import Offset
from ottla.server.core.replication.leader import LeaderReplica
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.partitions import partition as partition_module
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead


def _the_high_watermark_exceeds_the_log_end_offset() -> Plant:
    appended = LeaderReplica.appended

    def too_far(self: LeaderReplica, log_end: Offset, now: Now) -> bool:
        rose = appended(self, log_end, now)
        if rose:
            self.high_watermark = Offset(self.high_watermark + 1)
        return rose

    return instead(LeaderReplica, "appended", too_far)


def _the_high_watermark_does_not_advance() -> Plant:
    return instead(LeaderReplica, "appended", lambda self, log_end, now: False)


def _a_restart_loses_the_high_watermark() -> Plant:
    return instead(Partition, "advance_high_watermark", lambda self, now: None)


def _waiting_fetches_are_not_woken() -> Plant:
    return instead(partition_module, "_call", lambda watchers: None)


BUGS = (
    PlantedBug(
        "the high watermark exceeds the log end offset",
        [Invariant.HIGH_WATERMARK],
        _the_high_watermark_exceeds_the_log_end_offset,
    ),
    PlantedBug(
        "the high watermark does not advance", [Invariant.LIVENESS], _the_high_watermark_does_not_advance
    ),
    PlantedBug(
        "a restart loses the high watermark",
        [Invariant.HIGH_WATERMARK],
        _a_restart_loses_the_high_watermark,
    ),
    PlantedBug("waiting fetches are not woken", [Invariant.LIVENESS], _waiting_fetches_are_not_woken),
)
