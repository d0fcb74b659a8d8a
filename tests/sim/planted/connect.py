"""Planted bugs in `connect`, affecting task offsets and the fencing of earlier tasks."""

import asyncio
from collections.abc import Hashable

from ottla.connect.core.source_offsets import SourceOffset
from ottla.connect.core.submitted_records import SubmittedRecords
from ottla.connect.storage.offset_store import OffsetStore
from ottla.connect.tasks.sink.partitions import SinkPartitions
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, all_of, instead
from tests.sim.scenarios.connect import scenario
from tests.sim.scenarios.worlds import CONNECT


def _with_settings(**keys: str) -> Plant:
    """Harmless: other settings for all workers."""
    added = {key.replace("_", "."): text for key, text in keys.items()}
    return instead(scenario, "_WORKER_SETTINGS", scenario._WORKER_SETTINGS | added)


def _offsets_are_stored_before_kafka_has_their_records() -> Plant:
    def take_last(self: SubmittedRecords) -> dict[Hashable, SourceOffset]:
        return {str(partition): SourceOffset(partition, offset) for partition, offset in self.offsets()}

    return all_of(
        instead(SubmittedRecords, "take_offsets", take_last), _with_settings(producer_linger_ms="2000")
    )


def _a_sink_commits_what_it_has_not_flushed() -> Plant:
    commit = SinkPartitions.commit

    async def skip_the_last_flush(self: SinkPartitions) -> None:
        if self._ended.is_set():
            self.offsets.mark_flushed()
        await commit(self)

    return instead(SinkPartitions, "commit", skip_the_last_flush)


def _a_source_starts_at_offsets_from_before_its_last_transaction() -> Plant:
    apply = OffsetStore._apply

    def apply_late(self: OffsetStore, offset: int, key: bytes, value: bytes | None) -> None:
        asyncio.get_running_loop().call_later(1, apply, self, offset, key, value)

    return instead(OffsetStore, "_apply", apply_late)


BUGS = tuple(
    PlantedBug(f"connect: {plant.__name__.strip('_').replace('_', ' ')}", [invariant], plant, CONNECT)
    for plant, invariant in (
        (_offsets_are_stored_before_kafka_has_their_records, Invariant.SOURCE_OFFSETS),
        (_a_sink_commits_what_it_has_not_flushed, Invariant.HANDLED_BEFORE_COMMIT),
        (_a_source_starts_at_offsets_from_before_its_last_transaction, Invariant.EXACTLY_ONCE),
    )
)
