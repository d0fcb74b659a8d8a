"""Planted bugs in topology steps, which the comparison with Kafka Streams must catch."""

from collections.abc import Callable, Iterator
from itertools import islice
from typing import Any, NamedTuple

from ottla.streams.processors.aggregating import Aggregation
from ottla.streams.processors.foreign_keys import ForeignKeyJoin
from ottla.streams.processors.joining import JoinedValues
from ottla.streams.state.backends.storage import Storage
from ottla.streams.state.stores.key_value import KeyValueStore, Timestamped
from ottla.streams.state.stores.segments import Segments
from ottla.streams.state.stores.sessions import SessionStore
from ottla.streams.state.stores.subscriptions import Instruction
from ottla.streams.state.stores.unmatched import UnmatchedStore
from ottla.streams.state.stores.versions import VersionedStore
from ottla.streams.state.stores.windows import WindowStore
from ottla.streams.state.window_definitions import TimeWindows
from ottla.streams.topology.change_serde import ChangeSerde
from ottla.streams.topology.graph import Topology
from ottla.streams.topology.timers import Timers
from tests.sim.planted.planting import Plant, instead


class PlantedBug(NamedTuple):
    """A bug, and the topology whose results show it."""

    topology: str
    plant: Callable[[], Plant]

    def __str__(self) -> str:
        return self.plant.__name__.strip("_").replace("_", " ")


def _late_records_make_aggregates_older() -> Plant:
    def add(self: Aggregation, found: Timestamped[Any] | None, value: Any, timestamp: int) -> Any:
        return Timestamped(self.combine(self.initial() if found is None else found[0], value), timestamp)

    return instead(Aggregation, "add", add)


def _deleted_values_stay() -> Plant:
    put = KeyValueStore.put

    def put_values(self: Any, key: Any, value: Any, timestamp: int) -> None:
        if value is not None:
            put(self, key, value, timestamp)

    return instead(KeyValueStore, "put", put_values)


def _changed_values_are_not_removed_from_their_group() -> Plant:
    deserialize = ChangeSerde.deserialize

    def without_old(self: ChangeSerde, data: bytes | None) -> tuple[Any, Any]:
        return deserialize(self, data)[0], None

    return instead(ChangeSerde, "deserialize", without_old)


def _records_are_missing_in_the_window_that_starts_with_them() -> Plant:
    starts = TimeWindows.starts

    def earlier(self: TimeWindows, timestamp: int) -> Iterator[int]:
        return (start for start in starts(self, timestamp) if start < timestamp)

    return instead(TimeWindows, "starts", earlier)


def _expired_records_are_joined() -> Plant:
    create = Segments.__init__

    def keep_longer(self: Segments, storage: Storage, retention_ms: int, extra_ms: int = 0) -> None:
        create(self, storage, 10 * retention_ms, extra_ms)

    return instead(Segments, "__init__", keep_longer)


def _records_with_the_same_time_replace_each_other() -> Plant:
    put = WindowStore.put

    def put_once(self: Any, *arguments: Any) -> None:
        self._number = 0
        put(self, *arguments)

    return instead(WindowStore, "put", put_once)


def _joined_records_also_count_as_unmatched() -> Plant:
    return instead(UnmatchedStore, "remove", lambda *_: None)


def _only_one_earlier_session_is_merged() -> Plant:
    find = SessionStore.find
    return instead(SessionStore, "find", lambda *arguments: islice(find(*arguments), 1))


def _left_joins_leave_out_values_without_a_match() -> Plant:
    join = JoinedValues._join

    def inner(self: JoinedValues, key: Any, left: Any, right: Any) -> Any:
        return None if left is None or right is None else join(self, key, left, right)

    return instead(JoinedValues, "_join", inner)


def _old_foreign_keys_stay_subscribed() -> Plant:
    instructions = ForeignKeyJoin._instructions

    def without_leaving(self: ForeignKeyJoin, *change: Any) -> list[tuple[Any, Instruction]]:
        return instructions(self, *change)[-1:]

    return instead(ForeignKeyJoin, "_instructions", without_leaving)


def _records_without_a_key_are_lost_before_left_joins() -> Plant:
    return instead(Topology, "uses_null_keys", lambda *_: False)


def _timers_call_once_for_each_missed_time() -> Plant:
    def run(self: Timers, now_ms: int) -> None:
        for at, (time_ms, number, interval_ms, function) in enumerate(self._due):
            for missed_ms in range(time_ms, now_ms + 1, interval_ms):
                function(missed_ms)
                self._due[at] = missed_ms + interval_ms, number, interval_ms, function

    return instead(Timers, "run", run)


def _streams_are_joined_with_the_latest_value_of_a_versioned_table() -> Plant:
    get = VersionedStore.get
    return instead(VersionedStore, "get", lambda self, key, as_of_ms=None: get(self, key))


def _late_changes_are_grouped() -> Plant:
    put = VersionedStore.put
    return instead(VersionedStore, "put", lambda *arguments: None if put(*arguments) is None else True)


BUGS = (
    PlantedBug("count", _late_records_make_aggregates_older),
    PlantedBug("table_join", _deleted_values_stay),
    PlantedBug("table_aggregate", _changed_values_are_not_removed_from_their_group),
    PlantedBug("hopping", _records_are_missing_in_the_window_that_starts_with_them),
    PlantedBug("stream_join", _expired_records_are_joined),
    PlantedBug("stream_join", _records_with_the_same_time_replace_each_other),
    PlantedBug("stream_left_join", _joined_records_also_count_as_unmatched),
    PlantedBug("session_reduce", _only_one_earlier_session_is_merged),
    PlantedBug("table_left_join", _left_joins_leave_out_values_without_a_match),
    PlantedBug("foreign_key_join", _old_foreign_keys_stay_subscribed),
    PlantedBug("stream_table_left_join_by_value", _records_without_a_key_are_lost_before_left_joins),
    PlantedBug("stream_versions_join", _streams_are_joined_with_the_latest_value_of_a_versioned_table),
    PlantedBug("versions_grouped", _late_changes_are_grouped),
    PlantedBug("process_with_stream_time", _timers_call_once_for_each_missed_time),
)
