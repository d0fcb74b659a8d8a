"""Planted bugs in tiered storage."""

import asyncio
from collections.abc import AsyncIterator, Sequence

from ottla.server.core.tiering.catalog import Catalog
from ottla.server.core.tiering.history import History
from ottla.server.core.tiering.records import CopyState, RemoteSegmentMetadata
from ottla.server.core.tiering.remote_segment import RemoteSegment
from ottla.server.runtime.tiering.found_copies import FoundCopies
from ottla.server.runtime.tiering.tier import Tier
from ottla.server.runtime.tiering.uploader import Uploader
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, all_of, instead
from tests.sim.scenarios.object_store import SimStore
from tests.sim.scenarios.tiering import store
from tests.sim.scenarios.worlds import SLOW_STEPS, TIERS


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


def _late_uploads_stay() -> Plant:
    async def settle(self: Uploader, catalog: Catalog) -> None:
        if self.current is not None and catalog.state_of(self.current) is not CopyState.STARTED:
            self.current = None

    async def abandon(self: Uploader) -> None:
        self.current = None

    return all_of(instead(Uploader, "settle", settle), instead(Uploader, "abandon", abandon))


def _delayed_uploads() -> Plant:
    """A new leader has time to delete a copy before the old one has uploaded it."""

    async def put(self: SimStore, key: str, parts: AsyncIterator[bytes]) -> None:
        content = [part async for part in parts]
        await asyncio.sleep(2)
        await original(self, key, _replayed(content))

    original = SimStore.put
    return instead(SimStore, "put", put)


async def _replayed(parts: list[bytes]) -> AsyncIterator[bytes]:
    for part in parts:
        yield part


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
    PlantedBug(
        "a replaced leader leaves its upload in the store",
        [Invariant.NO_ORPHANS],
        _late_uploads_stay,
        SLOW_STEPS,
        _delayed_uploads,
    ),
)
