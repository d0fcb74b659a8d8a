"""The values of a table, grouped by another key, and their aggregations."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Generic

from ottla.client.serde import serde_for
from ottla.streams import aggregations, dsl
from ottla.streams.dsl.type_variables import K, Total, V
from ottla.streams.processors.aggregating import COUNTING, Aggregation, reduction
from ottla.streams.steps import Step
from ottla.streams.types import (
    Format,
    Type,
    format_of,
)


class GroupedTable(Generic[K, V]):
    """Values of a table, grouped by another key."""

    def __init__(self, step: Step) -> None:
        self._step = step

    def count(self, name: str) -> dsl.Table[K, int]:
        """Count the values of each key, in the store `name`."""
        return self._aggregate(name, "AGGREGATE", COUNTING, lambda count, _: count - 1, serde_for(int))

    def reduce(self, name: str, add: Callable[[V, V], V], remove: Callable[[V, V], V]) -> dsl.Table[K, V]:
        """Combine the values of each key. `remove` takes back a value that was changed or deleted."""
        return self._aggregate(name, "REDUCE", reduction(add), remove, self._step.value)

    def aggregate(
        self,
        name: str,
        initial: Callable[[], Total],
        add: Callable[[Total, V], Total],
        remove: Callable[[Total, V], Total],
        *,
        value: Type[Total] | None = None,
    ) -> dsl.Table[K, Total]:
        """Combine the values of each key into an object of another type.

        `initial` returns the object for no values, `add` adds a value to it, and `remove` takes back a value
        that was changed or deleted. The results are in the store `name`.
        """
        format_ = format_of(initial, value, name, "value")
        return self._aggregate(name, "AGGREGATE", Aggregation(initial, add), remove, format_)

    def _aggregate(
        self, name: str, kind: str, aggregation: Aggregation, remove: Any, value: Format
    ) -> dsl.Table[K, Any]:
        return dsl.Table(*aggregations.aggregate_table(self._step, name, kind, aggregation, remove, value))
