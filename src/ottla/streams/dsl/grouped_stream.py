"""Records grouped by key, by key and window, or by key and session."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta
from typing import Any, Generic, overload

from ottla.streams import dsl
from ottla.streams.dsl.groups import Groups, Windowing
from ottla.streams.dsl.late_records import Late
from ottla.streams.dsl.type_variables import K, Key, Total, V
from ottla.streams.processors.aggregating import Aggregation
from ottla.streams.processors.emitting import EmitOn, validate_emit
from ottla.streams.state.window_definitions import (
    SessionWindows,
    SlidingWindows,
    TimeWindows,
    check_are_windows,
    extra_retention_ms,
)
from ottla.streams.state.window_keys import Windowed
from ottla.streams.topology.types import Type, format_of


class _FixedGroups(Groups[K, V, *Key]):
    """Base class for groups without session windows, whose aggregates never need to be merged."""

    def aggregate(
        self,
        name: str,
        initial: Callable[[], Total],
        function: Callable[[*Key, Total, V], Total],
        *,
        value: Type[Total] | None = None,
        ttl: timedelta | None = None,
    ) -> dsl.Table[K, Total]:
        """Combine the values in each group into an object of another type. See `count`.

        Java: `KGroupedStream.aggregate`.

        Args:
            initial: Returns the initial aggregate. It takes no arguments, even after `with_key()`.
            function: Returns the aggregate with a value added. If it returns None, the key is deleted.
            value: The type or serde of the aggregate. Default: the annotated return type of `initial`.

        Example:
            ```
            drugs = by_patient.aggregate("drugs", list, lambda old, drug: [*old, drug], value=list[str])
            ```
        """
        add, takes_key = self._function(function, "total", "value")
        format_ = format_of(initial, value, name, "value")
        return self._aggregate(
            name, "AGGREGATE", Aggregation(initial, add, takes_key=takes_key), format_, ttl
        )


class GroupedStream(_FixedGroups[K, V, *Key]):
    """Records grouped by key. Each aggregation returns a table with a result for each key.

    Java: `KGroupedStream`.

    Example:
        ```
        by_patient: GroupedStream[str, int] = pulses.group_by_key()
        highest = by_patient.max("highest")
        ```
    """

    def with_key(self) -> GroupedStream[K, V, K]:
        """Pass the group key as the first argument to the next step's functions."""
        keyed: GroupedStream[K, V, K] = self._with_key()
        return keyed

    def cogroup(self, function: Callable[[*Key, Total, V], Total]) -> dsl.CogroupedStream[K, Total]:
        """Start aggregating several streams. `function` adds a value from this stream to the result.

        Java: `KGroupedStream.cogroup`.
        """
        return dsl.CogroupedStream([(self.step, self._function(function, "total", "value"))])

    @overload
    def windowed_by(
        self,
        windows: TimeWindows | SlidingWindows,
        *,
        emit: EmitOn = "update",
        idle: timedelta | None = None,
        late: Late[K, V] = None,
        retention: timedelta | None = None,
    ) -> WindowedStream[K, V]: ...

    @overload
    def windowed_by(
        self,
        windows: SessionWindows,
        *,
        emit: EmitOn = "update",
        idle: timedelta | None = None,
        late: Late[K, V] = None,
        retention: timedelta | None = None,
    ) -> SessionStream[K, V]: ...

    def windowed_by(
        self,
        windows: Any,
        *,
        emit: EmitOn = "update",
        idle: timedelta | None = None,
        late: Late[Any, Any] = None,
        retention: timedelta | None = None,
    ) -> Any:
        """Aggregate the records in each window separately.

        A window closes when a record in the same partition has a timestamp after the window's grace period.

        Java: `KGroupedStream.windowedBy`.

        Args:
            emit: With "close", the step emits only the final result of each window (KIP-825). Queries still
                see each change.
            idle: After this long without records, time advances with the wall clock, so that windows close
                even if no more records arrive. Requires `emit="close"`.
            late: What happens to a record whose windows have all closed. Required, unless the application
                has a dead-letter topic. "dead_letter", the default, sends the record there, and "drop" drops
                it. A function is called once per aggregation with a `Stream` of the late records, and adds
                steps to that stream.
            retention: How long a window remains available to queries after it starts, or a session after it
                ends. Retention is measured in stream time, not wall-clock time, and doesn't keep windows open
                for longer. The default is also the minimum: `size + grace`, `2 * difference + grace` or
                `gap + grace`. Like Java's `Materialized.withRetention`.

        Raises:
            ValueError: If `retention` is less than the minimum, or `idle` is set without `emit="close"`.

        Example:
            ```
            minutes = TimeWindows(timedelta(minutes=1), grace=timedelta(seconds=10))
            counts = by_patient.windowed_by(minutes, late=lambda late: late.to(too_late)).count("counts")
            ```
        """
        check_are_windows(windows)
        create = SessionStream if isinstance(windows, SessionWindows) else WindowedStream
        extra_ms = extra_retention_ms(windows, retention)
        return create(self.step, Windowing(windows, validate_emit(emit, idle), late, extra_ms))


class WindowedStream(_FixedGroups[Windowed[K], V, *Key], Generic[K, V, *Key]):
    """Records grouped by key and window. The keys of the resulting tables are `Windowed`.

    Java: `TimeWindowedKStream`.

    Example:
        ```
        means = by_patient.windowed_by(TimeWindows(MINUTE, grace=MINUTE), emit="close").mean("means")
        ```
    """

    def with_key(self) -> WindowedStream[K, V, K]:
        """Pass each record's key, without its window, to the next step's functions."""
        keyed: WindowedStream[K, V, K] = self._with_key()
        return keyed


class SessionStream(Groups[Windowed[K], V, *Key], Generic[K, V, *Key]):
    """Records grouped by key and session. The keys of the resulting tables are `Windowed`.

    Java: `SessionWindowedKStream`.

    Example:
        ```
        visits = by_patient.windowed_by(SessionWindows(30 * MINUTE, grace=MINUTE)).count("visits")
        ```
    """

    def with_key(self) -> SessionStream[K, V, K]:
        """Pass each record's key, without its session, to the next step's functions."""
        keyed: SessionStream[K, V, K] = self._with_key()
        return keyed

    def aggregate(
        self,
        name: str,
        initial: Callable[[], Total],
        function: Callable[[*Key, Total, V], Total],
        merge: Callable[[*Key, Total, Total], Total],
        *,
        value: Type[Total] | None = None,
    ) -> dsl.Table[Windowed[K], Total]:
        """Like `GroupedStream.aggregate`, per session. `merge` combines the results when sessions merge.

        Java: `SessionWindowedKStream.aggregate`.
        """
        add, takes_key = self._function(function, "total", "value")
        merger = self._function(merge, "total", "other")
        aggregation = Aggregation(initial, add, merger.call, takes_key=takes_key)
        return self._aggregate(name, "AGGREGATE", aggregation, format_of(initial, value, name, "value"))
