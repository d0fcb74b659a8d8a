"""Planted bugs in `shares` and in share partition leaders."""

from collections.abc import Iterable
from typing import Any

from ottla.protocol.records.batch import BatchHeader
from ottla.protocol.records.records import Record
from ottla.protocol.records.work import WithJobs
from ottla.server.core.shares.config import DeliverySettings
from ottla.server.core.shares.record_state import RecordState, StateBatch
from ottla.server.core.shares.share_partition import SharePartition, StateWrite
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.runtime.coordinators.loader import CoordinatorLoader
from ottla.server.runtime.shares import copied_records
from ottla.server.runtime.shares.share_partition_leader import PartitionFailure, SharePartitionLeader
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead
from tests.sim.scenarios.worlds import SHARES


def _a_new_leader_ignores_stored_states() -> Plant:
    original = SharePartition.__init__

    def forgetful(
        self: SharePartition, start_offset: int, stored: Iterable[StateBatch], settings: DeliverySettings
    ) -> None:
        original(self, start_offset, (), settings)

    return instead(SharePartition, "__init__", forgetful)


def _acknowledgements_are_confirmed_before_they_are_stored() -> Plant:
    store = SharePartitionLeader._store

    def hasty(self: SharePartitionLeader, write: StateWrite | None) -> Deferred[PartitionFailure | None]:
        store(self, write)
        return settled_deferred(None)

    return instead(SharePartitionLeader, "_store", hasty)


def _a_share_coordinator_skips_records_while_loading() -> Plant:
    replay = CoordinatorLoader._replay

    def forgetful(self: CoordinatorLoader[Any], header: BatchHeader, record: Record) -> Any:
        return self.state if record.offset % 2 else replay(self, header, record)

    return instead(CoordinatorLoader, "_replay", forgetful)


def _locks_do_not_expire() -> Plant:
    return instead(SharePartition, "next_deadline", lambda self: None)


def _released_records_are_always_delivered_again() -> Plant:
    return instead(SharePartition, "_release", lambda self, run: run._replace(state=RecordState.AVAILABLE))


def _a_group_starts_at_the_end_of_the_log() -> Plant:
    def at_the_end(self: SharePartitionLeader) -> WithJobs[int]:
        yield from ()
        return self.partition.high_watermark

    return instead(SharePartitionLeader, "_first_offset", at_the_end)


def _a_new_leader_finishes_records_that_a_member_had() -> Plant:
    original = SharePartition.__init__

    def hasty(
        self: SharePartition, start_offset: int, stored: Iterable[StateBatch], settings: DeliverySettings
    ) -> None:
        batches = list(stored)
        end = max([batch.last + 1 for batch in batches], default=start_offset)
        original(self, end, (), settings)

    return instead(SharePartition, "__init__", hasty)


def _dead_letters_have_no_value() -> Plant:
    return instead(copied_records, "_originals", lambda *given: {})


BUGS = tuple(
    PlantedBug(plant.__name__.strip("_").replace("_", " "), [invariant], plant, SHARES)
    for plant, invariant in (
        (_a_new_leader_ignores_stored_states, Invariant.SINGLE_COMPLETION),
        (_acknowledgements_are_confirmed_before_they_are_stored, Invariant.SINGLE_COMPLETION),
        (_a_share_coordinator_skips_records_while_loading, Invariant.SINGLE_COMPLETION),
        (_locks_do_not_expire, Invariant.LIVENESS),
        (_released_records_are_always_delivered_again, Invariant.DELIVERY_LIMIT),
        (_a_group_starts_at_the_end_of_the_log, Invariant.COMPLETE_DELIVERY),
        (_a_new_leader_finishes_records_that_a_member_had, Invariant.COMPLETE_DELIVERY),
        (_dead_letters_have_no_value, Invariant.DEAD_LETTERS),
    )
)
