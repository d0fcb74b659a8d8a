"""Planted bugs that give a Streams application wrong results after a downtime, or with unusual input."""

from ottla.sim.invariants import Invariant
from ottla.streams.runtime import restoring
from ottla.streams.state.stores.segments import Segments
from ottla.streams.tasks.table_waits import TableWait
from ottla.streams.tasks.task_context import TaskContext
from ottla.streams.topics.split_keys import SplitKeyCheck
from ottla.streams.topology import graph
from tests.sim.planted.planting import Plant, PlantedBug, instead
from tests.sim.scenarios.worlds import DOWNTIMES


def _expired_windows_go_unnoticed() -> Plant:
    return instead(Segments, "may_lack_entries", lambda self, time_ms: False)


def _old_state_is_always_trusted() -> Plant:
    return instead(restoring, "may_miss_tombstones", lambda state: False)


def _state_without_offsets_is_used() -> Plant:
    return instead(restoring, "report_missing_offsets", lambda *_, **__: None)


def _joins_do_not_wait_for_hidden_rows() -> Plant:
    return instead(TableWait, "holds", lambda self, record: False)


def _split_keys_go_unnoticed() -> Plant:
    return instead(SplitKeyCheck, "_is_split", lambda self, record: False)


def _late_records_vanish() -> Plant:
    return instead(TaskContext, "_pass_late", lambda self, *_: None)


BUGS = (
    *(
        PlantedBug(plant.__name__.strip("_").replace("_", " "), [Invariant.EXACTLY_ONCE], plant, DOWNTIMES)
        for plant in (
            _expired_windows_go_unnoticed,
            _old_state_is_always_trusted,
            _state_without_offsets_is_used,
            _joins_do_not_wait_for_hidden_rows,
            _split_keys_go_unnoticed,
            _late_records_vanish,
        )
    ),
    PlantedBug(
        "changelogs do not outlast a weekend",
        [Invariant.NO_UNEXPECTED_ERRORS],
        lambda: instead(graph, "_DOWNTIME_MS", 86_400_000),
        DOWNTIMES,
    ),
)
