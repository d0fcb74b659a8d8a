"""Table-table joins, by primary key or by foreign key."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Generic, overload

from ottla.streams import dsl
from ottla.streams.dsl import joins
from ottla.streams.dsl.key_access import KeyAccess
from ottla.streams.dsl.steps import Step
from ottla.streams.dsl.type_variables import K, Key, NewKey, NewValue, Other, V
from ottla.streams.processors import joining
from ottla.streams.topology.table_values import Values
from ottla.streams.topology.types import Type, format_of


class TableJoins(KeyAccess, Generic[K, V, *Key]):
    """The join methods of `Table`."""

    step: Step
    values: Values

    @overload
    def join(
        self,
        other: dsl.Table[K, Other],
        function: Callable[[*Key, V, Other], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
    ) -> dsl.Table[K, NewValue]: ...

    @overload
    def join(
        self,
        other: dsl.Table[NewKey, Other],
        function: Callable[[*Key, V, Other], NewValue],
        *,
        on: Callable[[*Key, V], NewKey | None],
        name: str,
        value: Type[NewValue] | None = None,
    ) -> dsl.Table[K, NewValue]: ...

    def join(
        self, other: Any, function: Any, *, on: Any = None, value: Any = None, name: Any = None
    ) -> dsl.Table[Any, Any]:
        """Combine the values of each key that exists in both tables (an inner join).

        A change to either table updates the result.

        As in Java, a join between windowed tables can use the value of a window that is still open in the
        other table, even with `emit="close"`. A window's last result combines both final values.

        Java: `KTable.join`.

        Args:
            on: Takes a value from this table, and returns its foreign key into the other table (KIP-213).
            name: The name of a store for the results. A join with `on` requires a name.
            value: The type or serde of the results. Default: the annotated return type of `function`.

        Example:
            ```
            located = patients.join(wards, Location, on=lambda patient: patient.ward, name="located")
            ```
        """
        return self._join(other, function, on, value, name)

    @overload
    def left_join(
        self,
        other: dsl.Table[K, Other],
        function: Callable[[*Key, V, Other | None], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
    ) -> dsl.Table[K, NewValue]: ...

    @overload
    def left_join(
        self,
        other: dsl.Table[NewKey, Other],
        function: Callable[[*Key, V, Other | None], NewValue],
        *,
        on: Callable[[*Key, V], NewKey | None],
        name: str,
        value: Type[NewValue] | None = None,
    ) -> dsl.Table[K, NewValue]: ...

    def left_join(
        self, other: Any, function: Any, *, on: Any = None, value: Any = None, name: Any = None
    ) -> dsl.Table[Any, Any]:
        """Like `join`, but a value without a match in the other table is combined with None.

        Java: `KTable.leftJoin`.
        """
        return self._join(other, function, on, value, name, keeps_left=True)

    def outer_join(
        self,
        other: dsl.Table[K, Other],
        function: Callable[[*Key, V | None, Other | None], NewValue],
        *,
        value: Type[NewValue] | None = None,
        name: str | None = None,
    ) -> dsl.Table[K, NewValue]:
        """Like `join`, but unmatched values from either table are combined with None.

        Java: `KTable.outerJoin`.
        """
        return self._join(other, function, None, value, name, keeps_left=True, keeps_right=True)

    def _join(
        self,
        other: dsl.Table[Any, Any],
        function: Any,
        on: Any,
        value: Any,
        name: Any,
        *,
        keeps_left: bool = False,
        keeps_right: bool = False,
    ) -> dsl.Table[Any, Any]:
        self.step.check_same_app(other.step)
        joiner = self._function(function, "value", "other")
        if on is not None:
            format_ = format_of(function, value, name, "value")
            step, joined = joins.join_by_foreign_key(
                self.step,
                other.step,
                self.values,
                other.values,
                self._function(on, "value"),
                joiner,
                format_,
                name,
                is_left=keeps_left,
            )
            return dsl.Table(step, joined)

        merged = self.step.topology.new_name("KTABLE-MERGE-")
        values = joining.JoinedValues(
            self.values, other.values, joiner, keeps_left=keeps_left, keeps_right=keeps_right
        )
        format_ = format_of(function, value, merged, "value")
        return dsl.Table(joins.join_tables(self.step, other.step, values, format_, merged, name), values)
