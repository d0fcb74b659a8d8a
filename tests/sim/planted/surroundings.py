"""Planted bugs that appear only when an application's topics are destroyed or its state disk is full."""

from collections.abc import Mapping
from typing import Any

from ottla.protocol.ids import TopicPartition
from ottla.sim.invariants import Invariant
from ottla.streams.dsl import table_steps
from ottla.streams.state.backends.disk import DiskState, DiskStorage
from ottla.streams.state.backends.task_state import StateFailed
from ottla.streams.topology.graph import Store
from tests.sim.planted.planting import Plant, PlantedBug, instead
from tests.sim.planted.scenarios import full_disks
from tests.sim.scenarios.worlds import SURROUNDINGS


def _tables_are_restored_from_their_topics() -> Plant:
    create = table_steps.table_store

    def create_copy(name: str, key: Any, value: Any, _source_topic: str | None, *others: Any) -> Store:
        return create(name, key, value, "beds", *others)

    return instead(table_steps, "table_store", create_copy)


def _changes_are_dropped_if_the_disk_is_full() -> Plant:
    commit = DiskState.commit

    def commit_or_drop(self: DiskState, offsets: Mapping[TopicPartition, int]) -> None:
        try:
            commit(self, offsets)
        except StateFailed:
            storages: list[DiskStorage] = list(self._storages.values())
            for storage in storages:
                storage._buffer.clear()

    return instead(DiskState, "commit", commit_or_drop)


BUGS = (
    PlantedBug(
        "tables are restored from their topics",
        [Invariant.EXACTLY_ONCE],
        _tables_are_restored_from_their_topics,
        SURROUNDINGS,
    ),
    PlantedBug(
        "changes are dropped if the disk is full",
        [Invariant.EXACTLY_ONCE],
        _changes_are_dropped_if_the_disk_is_full,
        SURROUNDINGS,
        scenario=full_disks,
    ),
)
