"""Planted bugs in `groups` and in the group coordinator runtime."""

from collections.abc import Sequence
from typing import Any

from ottla.protocol.records.batch import BatchHeader
from ottla.protocol.records.records import Record
from ottla.server.core.groups.classic import rebalance
from ottla.server.core.groups.state import GroupsState
from ottla.server.core.groups.types.classic import ClassicGroup
from ottla.server.runtime.coordinators.coordinator_log import CoordinatorLog
from ottla.server.runtime.coordinators.loader import CoordinatorLoader
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead


def _a_commit_is_acknowledged_but_not_appended() -> Plant:
    append = CoordinatorLog.append
    turns = [0]

    def forgetful(self: CoordinatorLog[Any], records: Sequence[Any]) -> int:
        turns[0] += 1
        return self.committed_end if turns[0] % 4 == 0 else append(self, records)

    return instead(CoordinatorLog, "append", forgetful)


def _a_coordinator_skips_records_while_loading() -> Plant:
    applied = CoordinatorLoader._replay

    def forgetful(self: CoordinatorLoader[GroupsState], header: BatchHeader, record: Record) -> GroupsState:
        return self.state if record.offset % 5 == 0 else applied(self, header, record)

    return instead(CoordinatorLoader, "_replay", forgetful)


def _members_of_older_generations_may_commit() -> Plant:
    return instead(ClassicGroup, "check_commit", lambda group, command: None)


def _a_rebalance_keeps_the_generation_id() -> Plant:
    begin = rebalance._start_generation

    def same(context: Any, group: Any) -> Any:
        return begin(context, group._replace(generation=max(0, group.generation - 1)))

    return instead(rebalance, "_start_generation", same)


BUGS = (
    PlantedBug(
        "a commit is acknowledged but not appended",
        [Invariant.COMMITTED_OFFSETS],
        _a_commit_is_acknowledged_but_not_appended,
    ),
    PlantedBug(
        "a coordinator skips records while loading",
        [Invariant.COMMITTED_OFFSETS],
        _a_coordinator_skips_records_while_loading,
    ),
    PlantedBug(
        "members of older generations may commit",
        [Invariant.COMMITTED_OFFSETS],
        _members_of_older_generations_may_commit,
    ),
    PlantedBug(
        "a rebalance keeps the generation id",
        [Invariant.EXCLUSIVE_ASSIGNMENT],
        _a_rebalance_keeps_the_generation_id,
    ),
)
