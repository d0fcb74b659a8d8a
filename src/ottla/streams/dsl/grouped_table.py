"""Aggregations over a table that has been regrouped by another key."""

from __future__ import annotations

from collections.abc import Callable
from decimal import Decimal
from typing import Any, Generic, overload

from ottla.client.serdes.serde import serde_for
from ottla.streams import dsl
from ottla.streams.dsl import aggregations
from ottla.streams.dsl.key_access import KeyAccess
from ottla.streams.dsl.steps import Step
from ottla.streams.dsl.type_variables import K, Key, Number, Total, V
from ottla.streams.processors import statistics
from ottla.streams.processors.aggregating import COUNTING, Aggregation, reduce_aggregation
from ottla.streams.processors.regrouping import Regrouping
from ottla.streams.topology.types import Format, Type, format_of


class GroupedTable(KeyAccess, Generic[K, V, *Key]):
    """A table's values, regrouped by another key.

    When a value changes, each aggregation subtracts the old value and adds the new one. A minimum or maximum
    can't be computed in this way. As in Java, a group whose values are all deleted keeps its count or sum.

    Java: `KGroupedTable`.

    Example:
        ```
        occupied = patients.group_by(lambda patient: patient.ward, key=str).count("occupied")
        ```
    """

    def __init__(self, step: Step, group: Format, regrouping: Regrouping) -> None:
        """`step` is the `group_by` step with the table's formats, and `group` is the new keys' format."""
        self._step = step
        self._group = group
        self._regrouping = regrouping

    def with_key(self) -> GroupedTable[K, V, K]:
        """Pass the group key as the first argument to the next step's functions."""
        keyed: GroupedTable[K, V, K] = self._with_key()
        return keyed

    def count(self, name: str) -> dsl.Table[K, int]:
        """Count the values in each group, in the store `name`. Java: `KGroupedTable.count`."""
        return self._aggregate(name, "AGGREGATE", COUNTING, lambda count, _: count - 1, serde_for(int))

    @overload
    def sum(self, name: str) -> dsl.Table[K, V]: ...

    @overload
    def sum(self, name: str, of: Callable[[*Key, V], Number]) -> dsl.Table[K, Number]: ...

    def sum(self, name: str, of: Any = None) -> dsl.Table[K, Any]:
        """Sum the values in each group, or the numbers that `of` returns for them, in the store `name`.

        With floats, each change can leave a rounding error in the sum. Integers and decimals are exact.
        """
        number_of = None if of is None else self._function(of, "value")
        remove = statistics.sum_aggregation(number_of, sign=-1).combine
        format_ = statistics.sum_format(self._step.value) if of is None else statistics.SUM
        return self._aggregate(name, "AGGREGATE", statistics.sum_aggregation(number_of), remove, format_)

    def mean(self, name: str, of: Callable[[*Key, V], float | Decimal] | None = None) -> dsl.Table[K, float]:
        """Like `sum`, but compute the mean. A group is deleted when it has no values left."""
        number_of = None if of is None else self._function(of, "value")
        remove = statistics.mean_aggregation(number_of, sign=-1).combine
        means = self._aggregate(
            name, "AGGREGATE", statistics.mean_aggregation(number_of), remove, statistics.MEAN
        )
        return dsl.Table(*aggregations.means_as_floats(means.step, means.values))

    def reduce(
        self, name: str, add: Callable[[*Key, V, V], V], remove: Callable[[*Key, V, V], V]
    ) -> dsl.Table[K, V]:
        """Combine the values in each group. `remove` subtracts a value that was changed or deleted.

        Java: `KGroupedTable.reduce`.
        """
        aggregation = reduce_aggregation(self._function(add, "total", "value"))
        remover = self._function(remove, "total", "value")
        return self._aggregate(name, "REDUCE", aggregation, remover.call, self._step.value)

    def aggregate(
        self,
        name: str,
        initial: Callable[[], Total],
        add: Callable[[*Key, Total, V], Total],
        remove: Callable[[*Key, Total, V], Total],
        *,
        value: Type[Total] | None = None,
    ) -> dsl.Table[K, Total]:
        """Combine the values in each group into an object of another type, in the store `name`.

        Java: `KGroupedTable.aggregate`.

        Args:
            initial: Returns the initial aggregate. It takes no arguments, even after `with_key()`.
            add: Adds a value, and returns the new aggregate.
            remove: Subtracts a changed or deleted value, and returns the new aggregate.
            value: The type or serde of the aggregate. Default: the annotated return type of `initial`.

        Example:
            ```
            names = by_ward.aggregate(
                "names", set, lambda all_, new: all_ | {new}, lambda all_, old: all_ - {old}, value=set[str]
            )
            ```
        """
        adder = self._function(add, "total", "value")
        remover = self._function(remove, "total", "value")
        aggregation = Aggregation(initial, adder.call, takes_key=adder.takes_key)
        format_ = format_of(initial, value, name, "value")
        return self._aggregate(name, "AGGREGATE", aggregation, remover.call, format_)

    def _aggregate(
        self, name: str, kind: str, aggregation: Aggregation, remove: Any, value: Format
    ) -> dsl.Table[K, Any]:
        changes = aggregations.regroup(self._step, self._group, self._regrouping, name)
        return dsl.Table(*aggregations.aggregate_table(changes, name, kind, aggregation, remove, value))
