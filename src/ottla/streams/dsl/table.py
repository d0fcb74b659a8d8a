"""Tables, which hold the latest value of each key, and the steps that can follow them."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from typing import Any, Generic, Literal, overload

from ottla.streams import dsl, joins, table_steps
from ottla.streams.dsl.type_variables import K, NewKey, NewValue, Other, V
from ottla.streams.processors import joining, stateless, suppressing, tables
from ottla.streams.steps import Step
from ottla.streams.table_values import StoredValues, Values
from ottla.streams.types import (
    Type,
    WritableTopic,
    check_takes,
    format_of,
)


class Table(Generic[K, V]):
    """The latest value of each key."""

    def __init__(self, step: Step, values: Values) -> None:
        self.step, self.values = step, values

    def filter(self, predicate: Callable[[V], object], *, name: str | None = None) -> Table[K, V]:
        """Keep the keys whose value makes `predicate` true. With a `name`, the result has a store."""
        check_takes(predicate, "value")

        def keep(value: Any) -> V | None:
            return value if predicate(value) else None

        step, values, value = self.step, self.values, self.step.value
        return Table(
            *table_steps.replace_values(step, values, "KTABLE-FILTER-", keep, value, name, is_filter=True)
        )

    def filter_not(self, predicate: Callable[[V], object], *, name: str | None = None) -> Table[K, V]:
        """Leave out the keys whose value makes `predicate` true. With a `name`, the result has a store."""
        check_takes(predicate, "value")
        return self.filter(stateless.negate(predicate), name=name)

    def map_values(
        self,
        function: Callable[[V], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
    ) -> Table[K, NewValue]:
        """Replace each value by the result of `function`. With a `name`, the result has a store."""
        check_takes(function, "value")
        format_ = format_of(function, value, name or "map_values", "value")
        step, values, prefix = self.step, self.values, "KTABLE-MAPVALUES-"
        return Table(
            *table_steps.replace_values(step, values, prefix, function, format_, name, is_filter=False)
        )

    @overload
    def join(
        self,
        other: Table[K, Other],
        function: Callable[[V, Other], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
    ) -> Table[K, NewValue]: ...

    @overload
    def join(
        self,
        other: Table[NewKey, Other],
        function: Callable[[V, Other], NewValue],
        *,
        on: Callable[[V], NewKey | None],
        name: str,
        value: Type[NewValue] | None = None,
    ) -> Table[K, NewValue]: ...

    def join(
        self, other: Any, function: Any, *, on: Any = None, value: Any = None, name: Any = None
    ) -> Table[Any, Any]:
        """Combine the values of keys that both tables have. With a `name`, the result has a store.

        With `on`, the key of the other table is a foreign key, which `on` returns for each value of this one.
        """
        return self._join(other, function, on, value, name)

    @overload
    def left_join(
        self,
        other: Table[K, Other],
        function: Callable[[V, Other | None], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
    ) -> Table[K, NewValue]: ...

    @overload
    def left_join(
        self,
        other: Table[NewKey, Other],
        function: Callable[[V, Other | None], NewValue],
        *,
        on: Callable[[V], NewKey | None],
        name: str,
        value: Type[NewValue] | None = None,
    ) -> Table[K, NewValue]: ...

    def left_join(
        self, other: Any, function: Any, *, on: Any = None, value: Any = None, name: Any = None
    ) -> Table[Any, Any]:
        """Like `join`, but keys that only this table has are combined with None."""
        return self._join(other, function, on, value, name, keeps_left=True)

    def outer_join(
        self,
        other: Table[K, Other],
        function: Callable[[V | None, Other | None], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
    ) -> Table[K, NewValue]:
        """Like `join`, but keys that only one of the tables has are combined with None."""
        return self._join(other, function, None, value, name, keeps_left=True, keeps_right=True)

    def _join(
        self,
        other: Table[Any, Any],
        function: Any,
        on: Any,
        value: Any,
        name: Any,
        *,
        keeps_left: bool = False,
        keeps_right: bool = False,
    ) -> Table[Any, Any]:
        self.step.check_same_app(other.step)
        if on is not None:
            format_ = format_of(function, value, name, "value")
            step, joined = joins.join_by_foreign_key(
                self.step,
                other.step,
                self.values,
                other.values,
                on,
                function,
                format_,
                name,
                is_left=keeps_left,
            )
            return Table(step, joined)
        merged = self.step.topology.new_name("KTABLE-MERGE-")
        values = joining.JoinedValues(
            self.values, other.values, function, keeps_left=keeps_left, keeps_right=keeps_right
        )
        format_ = format_of(function, value, merged, "value")
        return Table(joins.join_tables(self.step, other.step, values, format_, merged, name), values)

    def suppress(
        self,
        name: str,
        *,
        time_limit: timedelta | None = None,
        idle: timedelta | None = None,
        max_records: int | None = None,
        max_bytes: int | None = None,
        when_full: Literal["fail", "emit"] = "fail",
    ) -> Table[K, V]:
        """Pass on only the final result of each window, when its grace period is over.

        With a `time_limit`, any table can pass on fewer changes: the first change of a key starts the time
        limit, and at its end only the latest value is passed on.

        Time is measured by the timestamps of the records in the same partition. If there may be no further
        record, set `idle`: when none arrives for this duration, time continues by the clock. Records that
        arrive after their window has ended in this way are left out.

        Changes that are held back are in the store `NAME-store`. If it has more than `max_records` keys or
        `max_bytes` bytes in one task, the application ends with BufferFull. With a `time_limit` and
        `when_full="emit"`, the oldest changes are passed on early instead.
        """
        buffer = suppressing.BufferConfig(max_records, max_bytes, when_full)
        return Table(*table_steps.suppress(self.step, self.values, name, time_limit, idle, buffer))

    def group_by(
        self, function: Callable[[V], NewKey], *, key: Type[NewKey] | None = None
    ) -> dsl.GroupedTable[NewKey, V]:
        """Group by the result of `function`, which becomes the key."""
        check_takes(function, "value")
        self.values.require_old_values()
        start = tables.without_late_changes(self.values, tables.group_by(function))
        step = self.step.then("KTABLE-SELECT-", start)
        return dsl.GroupedTable(replace(step, key=format_of(function, key, step.name, "key")))

    @overload
    def to_stream(self) -> dsl.Stream[K, V]: ...

    @overload
    def to_stream(self, *, deletions: Literal[True]) -> dsl.Stream[K, V | None]: ...

    def to_stream(self, *, deletions: bool = False) -> dsl.Stream[K, Any]:
        """Return a stream of all new values. With `deletions`, it also has None for each deleted value."""
        start = tables.new_values_and_deletions if deletions else tables.new_values
        return dsl.Stream(self.step.then("KTABLE-TOSTREAM-", start))

    def to(
        self, topic: WritableTopic[K, V], *, partitioner: Callable[[K, V | None], int] | None = None
    ) -> None:
        """Write all new values to a topic, and null for each deleted value. See `Stream.to`."""
        changes: dsl.Stream[Any, Any] = self.to_stream(deletions=True)
        changes.to(topic, partitioner=partitioner)

    @property
    def store(self) -> str:
        """The name of the store. Raises ValueError if the table has none."""
        if self.values.store is None:
            raise ValueError(f"{self.step.name} has no store to query. Pass a name to this step.")
        return self.values.store


class GlobalTable(Generic[K, V]):
    """A table that is complete in each process, so that streams can be joined with any of its keys."""

    def __init__(self, step: Step, store: str) -> None:
        self.step, self.values = step, StoredValues(store)
        self.store = store
        """The name of the store."""


def check_is_table(table: object) -> None:
    """Raise TypeError if `table` is something else, such as a stream or the name of a table."""
    if not isinstance(table, Table | GlobalTable):
        raise TypeError(f"{table!r} is not a table. Pass what a step such as `count` or `to_table` returns.")
