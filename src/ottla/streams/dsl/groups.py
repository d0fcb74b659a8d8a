"""The aggregations shared by all grouped streams, whether windowed or not."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import timedelta
from decimal import Decimal
from typing import Any, Generic, NamedTuple, overload

from ottla.client.serdes.serde import serde_for
from ottla.streams import dsl
from ottla.streams.dsl import aggregations
from ottla.streams.dsl.key_access import KeyAccess
from ottla.streams.dsl.late_records import Late, add_late_step
from ottla.streams.dsl.steps import Step
from ottla.streams.dsl.type_variables import K, Key, NewValue, Number, V
from ottla.streams.processors import statistics
from ottla.streams.processors.aggregating import COUNTING, Aggregation, reduce_aggregation
from ottla.streams.processors.emitting import Emit
from ottla.streams.processors.statistics import Summary
from ottla.streams.state.window_definitions import Windows
from ottla.streams.topology.types import Format, Type, Unknown, format_of
from ottla.streams.topology.user_function import UserFunction


class Windowing(NamedTuple):
    """The arguments passed to `windowed_by`. The defaults describe an unwindowed group."""

    windows: Windows | None = None
    emit: Emit = Emit()
    late: Late[Any, Any] = None
    extra_retention_ms: int = 0
    """How long windows are kept beyond the minimum retention, so that they can still be queried."""


NO_WINDOWS = Windowing()


class Groups(KeyAccess, Generic[K, V, *Key]):
    """Records grouped by key, or by key and window. `K` is the key type of the resulting tables."""

    def __init__(self, step: Step, windowing: Windowing = NO_WINDOWS) -> None:
        self.step = step
        self._windowing = windowing

    def count(self, name: str, *, ttl: timedelta | None = None) -> dsl.Table[K, int]:
        """Count the records in each group.

        Java: `KGroupedStream.count`.

        Args:
            name: The name of the store for the results, as in all aggregations.
            ttl: Deletes a key's result after this long without a new record. Windowed aggregations do not
                support `ttl`.

        Example:
            ```
            counts = orders.group_by_key().count("orders-per-patient")
            ```
        """
        return self._aggregate(name, "AGGREGATE", COUNTING, serde_for(int), ttl)

    @overload
    def sum(self, name: str, *, ttl: timedelta | None = None) -> dsl.Table[K, V]: ...

    @overload
    def sum(
        self, name: str, of: Callable[[*Key, V], Number], *, ttl: timedelta | None = None
    ) -> dsl.Table[K, Number]: ...

    def sum(self, name: str, of: Any = None, *, ttl: timedelta | None = None) -> dsl.Table[K, Any]:
        """Sum the values in each group, or the numbers that `of` returns for them. See `count`.

        A sum of `Decimal` values is exact, but their `mean` is a float. A record with NaN fails, as it does
        in `mean`, `min`, `max` and `summarize`.

        Example:
            ```
            doses = orders.group_by_key().sum("doses", lambda order: order.milligrams)
            ```
        """
        format_ = statistics.sum_format(self._format_of(None, None, name)) if of is None else statistics.SUM
        return self._aggregate(
            name, "AGGREGATE", statistics.sum_aggregation(self._wrap_extractor(of)), format_, ttl
        )

    def mean(
        self,
        name: str,
        of: Callable[[*Key, V], float | Decimal] | None = None,
        *,
        ttl: timedelta | None = None,
    ) -> dsl.Table[K, float]:
        """Compute the mean of the values in each group, or of the numbers that `of` returns. See `count`.

        Example:
            ```
            means = pulses.group_by_key().windowed_by(TimeWindows(MINUTE, grace=MINUTE)).mean("means")
            ```
        """
        means = self._aggregate(
            name, "AGGREGATE", statistics.mean_aggregation(self._wrap_extractor(of)), statistics.MEAN, ttl
        )
        return dsl.Table(*aggregations.means_as_floats(means.step, means.values))

    @overload
    def min(self, name: str, *, ttl: timedelta | None = None) -> dsl.Table[K, V]: ...

    @overload
    def min(
        self,
        name: str,
        of: Callable[[*Key, V], NewValue],
        *,
        value: Type[NewValue] | None = None,
        ttl: timedelta | None = None,
    ) -> dsl.Table[K, NewValue]: ...

    def min(
        self, name: str, of: Any = None, *, value: Any = None, ttl: timedelta | None = None
    ) -> dsl.Table[K, Any]:
        """Keep the smallest value in each group, or the smallest result of `of`. See `count`.

        Args:
            value: The type or serde of the values that `of` returns. Default: its annotated return type, or a
                number.
        """
        aggregation = statistics.min_max_aggregation(min, self._wrap_extractor(of))
        return self._aggregate(name, "AGGREGATE", aggregation, self._format_of(of, value, name), ttl)

    @overload
    def max(self, name: str, *, ttl: timedelta | None = None) -> dsl.Table[K, V]: ...

    @overload
    def max(
        self,
        name: str,
        of: Callable[[*Key, V], NewValue],
        *,
        value: Type[NewValue] | None = None,
        ttl: timedelta | None = None,
    ) -> dsl.Table[K, NewValue]: ...

    def max(
        self, name: str, of: Any = None, *, value: Any = None, ttl: timedelta | None = None
    ) -> dsl.Table[K, Any]:
        """Keep the largest value in each group, or the largest result of `of`. See `min`."""
        aggregation = statistics.min_max_aggregation(max, self._wrap_extractor(of))
        return self._aggregate(name, "AGGREGATE", aggregation, self._format_of(of, value, name), ttl)

    @overload
    def summarize(
        self, name: str, of: Callable[[*Key, V], float] | None = None, *, ttl: timedelta | None = None
    ) -> dsl.Table[K, Summary]: ...

    @overload
    def summarize(
        self, name: str, of: Mapping[str, Callable[[*Key, V], float]], *, ttl: timedelta | None = None
    ) -> dsl.Table[K, dict[str, Summary]]: ...

    def summarize(self, name: str, of: Any = None, *, ttl: timedelta | None = None) -> dsl.Table[K, Any]:
        """Compute each group's count, sum, mean, minimum and maximum in a single store. See `count`.

        Args:
            of: Extracts the number from a value. If you pass a dictionary of such functions, each result is a
                dictionary with the same keys.

        Example:
            ```
            vitals = by_patient.summarize(
                "vitals", {"pulse": lambda vital: vital.pulse, "oxygen": lambda vital: vital.oxygen}
            )
            alerts = vitals.filter(lambda stats: stats["pulse"].mean > 120 or stats["oxygen"].min < 90)
            ```
        """
        if not isinstance(of, Mapping):
            aggregation = statistics.summary_aggregation(self._wrap_extractor(of))
            return self._aggregate(name, "AGGREGATE", aggregation, serde_for(Summary), ttl)

        functions = {label: self._function(function, "value") for label, function in of.items()}
        aggregation = statistics.multi_summary_aggregation(functions)
        return self._aggregate(name, "AGGREGATE", aggregation, serde_for(dict[str, Summary]), ttl)

    def reduce(
        self, name: str, function: Callable[[*Key, V, V], V], *, ttl: timedelta | None = None
    ) -> dsl.Table[K, V]:
        """Combine the values in each group, like `functools.reduce`. See `count`.

        Java: `KGroupedStream.reduce`.

        Example:
            ```
            latest = vitals.group_by_key().reduce("latest", lambda old, new: max(old, new, key=measured_at))
            ```
        """
        aggregation = reduce_aggregation(self._function(function, "total", "value"))
        return self._aggregate(name, "REDUCE", aggregation, self.step.value, ttl)

    def _wrap_extractor(self, of: Any) -> UserFunction | None:
        return None if of is None else self._function(of, "value")

    def _format_of(self, of: Any, given: Any, name: str) -> Format:
        """Return the format of the values that `of` returns, which defaults to numbers."""
        format_ = self.step.value if of is None and given is None else format_of(of, given, name, "value")
        return statistics.NUMBER if isinstance(format_, Unknown) else format_

    def _aggregate(
        self, name: str, kind: str, aggregation: Aggregation, value: Format, ttl: timedelta | None = None
    ) -> dsl.Table[K, Any]:
        windows, emit, late, extra_ms = self._windowing
        step, values = aggregations.aggregate(
            self.step, windows, emit, name, kind, aggregation, value, ttl, extra_retention_ms=extra_ms
        )
        if windows is not None:
            add_late_step(late, self.step, step.name, name, "windowed_by")
        return dsl.Table(step, values)
