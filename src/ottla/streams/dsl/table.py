"""The `Table` and `GlobalTable` classes, which hold the latest value for each key."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta
from typing import Any, Generic, Literal, overload

from ottla.streams import dsl
from ottla.streams.dsl import table_steps
from ottla.streams.dsl.late_records import Late, add_late_step, check_late_is_supported
from ottla.streams.dsl.steps import Step
from ottla.streams.dsl.table_joins import TableJoins
from ottla.streams.dsl.type_variables import K, Key, NewKey, NewValue, V
from ottla.streams.processors import suppressing, tables
from ottla.streams.processors.regrouping import Regrouping
from ottla.streams.topology.table_values import StoredValues, Values
from ottla.streams.topology.types import Type, WritableTopic, format_of
from ottla.streams.topology.user_function import UserFunction, holds


class Table(TableJoins[K, V, *Key]):
    """The latest value for each key. Created by `App.table`, `Stream.to_table` or an aggregation.

    Later steps receive each update. Your functions receive the value, and also its key if you call
    `with_key()` first.

    Java: `KTable`.

    Example:
        ```
        beds: Table[str, int] = app.table(Topic("beds", key=str, value=int), name="beds")
        beds.filter(lambda bed: bed < 10).to(intensive_care)
        ```
    """

    def __init__(self, step: Step, values: Values) -> None:
        self.step = step
        self.values = values

    def with_key(self) -> Table[K, V, K]:
        """Pass each value's key as the first argument to the next step's functions.

        Example:
            ```
            per_ward = beds.with_key().group_by(lambda bed, patient: bed // 100, key=int).count("per-ward")
            ```
        """
        keyed: Table[K, V, K] = self._with_key()
        return keyed

    def filter(self, predicate: Callable[[*Key, V], object], *, name: str | None = None) -> Table[K, V]:
        """Keep the keys whose value satisfies `predicate`. `name` adds a state store.

        Java: `KTable.filter`.
        """
        return self._filter(self._function(predicate, "value"), name)

    def filter_not(self, predicate: Callable[[*Key, V], object], *, name: str | None = None) -> Table[K, V]:
        """Drop the keys whose value satisfies `predicate`. `name` adds a state store.

        Java: `KTable.filterNot`.
        """
        return self._filter(self._function(predicate, "value").negated(), name)

    def _filter(self, predicate: UserFunction, name: str | None) -> Table[K, V]:
        call, takes_key = predicate

        def keep(key: Any, value: Any) -> Any:
            is_kept = holds(call(key, value) if takes_key else call(value))
            return value if is_kept else None

        step = self.step
        values = self.values
        function = UserFunction(keep, takes_key=True)
        return Table(
            *table_steps.replace_values(
                step, values, "KTABLE-FILTER-", function, step.value, name, is_filter=True
            )
        )

    def map_values(
        self,
        function: Callable[[*Key, V], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
    ) -> Table[K, NewValue]:
        """Replace each value with the result of `function`. A result of None deletes the key.

        Java: `KTable.mapValues`.

        Args:
            value: The type or serde of the new values. Default: the annotated return type of `function`.
            name: The name of a store for the results. Without a store, later steps call `function` again.

        Example:
            ```
            names = patients.map_values(lambda patient: patient.name, value=str, name="names")
            ```
        """
        mapper = self._function(function, "value")
        format_ = format_of(function, value, name or "map_values", "value")
        step = self.step
        values = self.values
        prefix = "KTABLE-MAPVALUES-"
        return Table(
            *table_steps.replace_values(step, values, prefix, mapper, format_, name, is_filter=False)
        )

    def suppress(
        self,
        name: str,
        *,
        time_limit: timedelta | None = None,
        idle: timedelta | None = None,
        max_records: int | None = None,
        max_bytes: int | None = None,
        when_full: Literal["fail", "emit"] = "fail",
        late: Late[K, V | None] = None,
    ) -> Table[K, V]:
        """Emit only the final result of each window, when its grace period is over.

        Time is measured by the timestamps of the records in the same partition.

        Java: `KTable.suppress` (KIP-328).

        Args:
            name: Suppressed updates are buffered in the state store `NAME-store`.
            time_limit: Rate-limits the updates of any table. The first update of a key starts the time limit.
                When the limit expires, only the latest value is emitted.
            idle: If no record arrives for this long, time advances with the wall clock.
            max_records: How many keys each task may buffer.
            max_bytes: How many bytes each task may buffer.
            when_full: With "fail", the application fails with `BufferFull`. With "emit", the oldest changes
                are emitted early, which needs a `time_limit`.
            late: What happens to updates to a window that was closed because of `idle`, as in
                `GroupedStream.windowed_by`.

        Example:
            ```
            counts.suppress("calm", time_limit=timedelta(seconds=10)).to(totals)
            ```
        """
        can_be_late = idle is not None and time_limit is None
        check_late_is_supported(late, can_be_late=can_be_late, needs="idle, and no time_limit")
        buffer = suppressing.BufferConfig(max_records, max_bytes, when_full)
        step, values = table_steps.suppress(self.step, self.values, name, time_limit, idle, buffer)
        if can_be_late:
            add_late_step(late, step, step.name, name, "suppress")
        return Table(step, values)

    def group_by(
        self, function: Callable[[*Key, V], NewKey], *, key: Type[NewKey] | None = None
    ) -> dsl.GroupedTable[NewKey, V]:
        """Group the values by the result of `function`, which becomes the key.

        Java: `KTable.groupBy`.

        Args:
            key: The type or serde of the new keys. Default: the annotated return type of `function`.
        """
        regrouping = Regrouping(self.values, self._function(function, "value"))
        self.values.require_old_values()

        step = self.step.then("KTABLE-SELECT-", tables.without_late_changes(self.values, regrouping.start))
        self.values.add_regrouping(step.name)
        return dsl.GroupedTable(step, format_of(function, key, step.name, "key"), regrouping)

    @overload
    def to_stream(self) -> dsl.Stream[K, V]: ...

    @overload
    def to_stream(self, *, deletions: Literal[True]) -> dsl.Stream[K, V | None]: ...

    def to_stream(self, *, deletions: bool = False) -> dsl.Stream[K, Any]:
        """Return a stream of the table's updates, including tombstones (None) if `deletions` is true.

        Java: `KTable.toStream`.
        """
        start = tables.forward_values_and_deletions if deletions else tables.forward_new_values
        return dsl.Stream(self.step.then("KTABLE-TOSTREAM-", start))

    def to(
        self, topic: WritableTopic[K, V], *, partitioner: Callable[[K, V | None], int] | None = None
    ) -> None:
        """Write all new values to a topic, and a tombstone for each deleted key. See `Stream.to`.

        Java: `KTable.toStream` and `KStream.to`.
        """
        changes: dsl.Stream[Any, Any] = self.to_stream(deletions=True)
        changes.to(topic, partitioner=partitioner)

    @property
    def store(self) -> str:
        """The name of the table's store. Raises ValueError if the table doesn't have one.

        Java: `KTable.queryableStoreName`.
        """
        if self.values.store is None:
            raise ValueError(f"{self.step.name} has no store to query. Pass a name to this step.")
        return self.values.store


class GlobalTable(Generic[K, V]):
    """A table that is fully replicated to each process, so that a join can look up any key.

    Java: `GlobalKTable`.

    Example:
        ```
        drugs = app.global_table(Topic("drugs", key=str, value=Drug))
        priced = orders.join(drugs, Bill, on=lambda order: order.drug)
        ```
    """

    def __init__(self, step: Step, store: str) -> None:
        self.step = step
        self.values = StoredValues(store)
        self.store = store
        """The name of the store."""


def check_is_table(table: object) -> None:
    """Raise TypeError if `table` isn't a table (for example, if it is a stream or a table name)."""
    if not isinstance(table, Table | GlobalTable):
        raise TypeError(f"{table!r} is not a table. Pass the result of a step such as `count` or `to_table`.")
