"""Planted bugs in tiered storage."""

from collections.abc import Sequence

from ottla.server.core.tiering.history import History
from ottla.server.core.tiering.records import CopyState, RemoteSegmentMetadata
from ottla.server.core.tiering.remote_segment import RemoteSegment
from ottla.server.runtime.tiering.found_copies import FoundCopies
from ottla.server.runtime.tiering.tier import Tier
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead
from tests.sim.scenarios.tiering import store
from tests.sim.scenarios.worlds import TIERS


def _unfinished_copies_count() -> Plant:
    def end(_: FoundCopies, history: History) -> int:
        return max((copy.end_offset for copy in history.copies.by_id.values()), default=0)

    return instead(FoundCopies, "end", end)


def _remote_aborts_are_ignored() -> Plant:
    return instead(RemoteSegment, "aborted", lambda *_: [])


def _copies_are_forgotten_first() -> Plant:
    async def delete(self: Tier, copies: Sequence[RemoteSegmentMetadata]) -> None:
        await self.metadata.update(copies, CopyState.DELETING)
        await self.metadata.update(copies, CopyState.DELETED)
        await self.objects.delete(copies)

    return instead(Tier, "delete", delete)


def _failing_store() -> Plant:
    return instead(store, "_FAILING_SHARES", (0.1,))


BUGS = (
    PlantedBug(
        "a segment leaves the disk once its copy starts",
        [Invariant.COMPLETE_HISTORY],
        _unfinished_copies_count,
        TIERS,
        _failing_store,
    ),
    PlantedBug(
        "aborts in the store are ignored",
        [Invariant.NO_ABORTED_READS, Invariant.EXACTLY_ONCE],
        _remote_aborts_are_ignored,
        TIERS,
        _failing_store,
    ),
    PlantedBug(
        "a copy is forgotten before its objects are gone",
        [Invariant.NO_ORPHANS],
        _copies_are_forgotten_first,
        TIERS,
        _failing_store,
    ),
)
