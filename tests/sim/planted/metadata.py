"""Planted bugs in storing and loading the metadata log."""

from collections.abc import Callable

from ottla.protocol.ids import Offset
from ottla.server.runtime.quorum.metadata_log import MetadataLog
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead
from tests.sim.planted.scenarios import POWER_CUTS


def _metadata_is_acknowledged_before_it_is_synced() -> Plant:
    def at_once(self: MetadataLog, done: Callable[[OSError | None], None]) -> None:
        done(None)

    return instead(MetadataLog, "sync_later", at_once)


def _a_start_truncates_committed_metadata() -> Plant:
    recover = MetadataLog.recover

    def and_cut(self: MetadataLog) -> None:
        recover(self)
        if self.end_offset > self.start_offset:
            self._log.truncate_to(Offset(self.end_offset - 1), self._now())

    return instead(MetadataLog, "recover", and_cut)


BUGS = (
    PlantedBug(
        "a start truncates committed metadata",
        [Invariant.IDEMPOTENT_RECOVERY],
        _a_start_truncates_committed_metadata,
    ),
    PlantedBug(
        "metadata is acknowledged before it is synced",
        [Invariant.METADATA_CONSISTENCY],
        _metadata_is_acknowledged_before_it_is_synced,
        scenario=POWER_CUTS,
    ),
)
