"""Records grouped by key, or by key and window, and their aggregations."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta
from typing import Any, Generic, overload

from ottla.client.serde import serde_for
from ottla.streams import aggregations, dsl
from ottla.streams.dsl.type_variables import K, Total, V
from ottla.streams.processors.aggregating import COUNTING, Aggregation, reduction
from ottla.streams.processors.emitting import Emit, EmitOn, checked_emit
from ottla.streams.state.window_keys import Windowed
from ottla.streams.steps import Step
from ottla.streams.types import (
    Format,
    Type,
    format_of,
)
from ottla.streams.windows import (
    SessionWindows,
    SlidingWindows,
    TimeWindows,
    Windows,
    check_are_windows,
)

_EACH_UPDATE = Emit()


class _Groups(Generic[K, V]):
    """Records grouped by key, or by key and window. `K` is the type of the keys of the resulting tables.

    With a `ttl`, the result of a key is deleted when the key has had no record for this duration. Results of
    windows can't have one.
    """

    def __init__(self, step: Step, windows: Windows | None = None, emit: Emit = _EACH_UPDATE) -> None:
        self.step, self._windows, self._emit = step, windows, emit

    def count(self, name: str, *, ttl: timedelta | None = None) -> dsl.Table[K, int]:
        """Count the records of each group, in the store `name`."""
        return self._aggregate(name, "AGGREGATE", COUNTING, serde_for(int), ttl)

    def reduce(
        self, name: str, function: Callable[[V, V], V], *, ttl: timedelta | None = None
    ) -> dsl.Table[K, V]:
        """Combine the values of each group, like `functools.reduce`. The results are in the store `name`."""
        return self._aggregate(name, "REDUCE", reduction(function), self.step.value, ttl)

    def _aggregate(
        self, name: str, kind: str, aggregation: Aggregation, value: Format, ttl: timedelta | None = None
    ) -> dsl.Table[K, Any]:
        return dsl.Table(
            *aggregations.aggregate(self.step, self._windows, self._emit, name, kind, aggregation, value, ttl)
        )


class _FixedGroups(_Groups[K, V]):
    """Groups that never merge, unlike sessions."""

    def aggregate(
        self,
        name: str,
        initial: Callable[[], Total],
        function: Callable[[Total, V], Total],
        *,
        value: Type[Total] | None = None,
        ttl: timedelta | None = None,
    ) -> dsl.Table[K, Total]:
        """Combine the values of each group into an object of another type.

        `initial` returns the object for no values, and `function` returns it with a value added. If it
        returns None, the key is deleted. The results are in the store `name`.
        """
        format_ = format_of(initial, value, name, "value")
        return self._aggregate(name, "AGGREGATE", Aggregation(initial, function), format_, ttl)


class GroupedStream(_FixedGroups[K, V]):
    """Records grouped by key."""

    def cogroup(self, function: Callable[[Total, V], Total]) -> dsl.CogroupedStream[K, Total]:
        """Begin an aggregation of several streams. `function` adds a value of this stream."""
        return dsl.CogroupedStream([(self.step, function)])

    @overload
    def windowed_by(
        self, windows: TimeWindows | SlidingWindows, *, emit: EmitOn = "update", idle: timedelta | None = None
    ) -> WindowedStream[K, V]: ...

    @overload
    def windowed_by(
        self, windows: SessionWindows, *, emit: EmitOn = "update", idle: timedelta | None = None
    ) -> SessionStream[K, V]: ...

    def windowed_by(self, windows: Any, *, emit: EmitOn = "update", idle: timedelta | None = None) -> Any:
        """Aggregate the records of each window separately.

        With `emit="close"`, later steps only get the final result of each window, when its grace period is
        over (KIP-825). Queries still see each change.

        A window closes when a record in the same partition has a timestamp after its grace period. If such a
        record may never come, set `idle`: after this duration without records, time advances with the wall
        clock. `idle` needs `emit="close"`.
        """
        check_are_windows(windows)
        create = SessionStream if isinstance(windows, SessionWindows) else WindowedStream
        return create(self.step, windows, checked_emit(emit, idle))


class WindowedStream(_FixedGroups[Windowed[K], V], Generic[K, V]):
    """Records grouped by key and window."""


class SessionStream(_Groups[Windowed[K], V], Generic[K, V]):
    """Records grouped by key and session."""

    def aggregate(
        self,
        name: str,
        initial: Callable[[], Total],
        function: Callable[[Total, V], Total],
        merge: Callable[[Total, Total], Total],
        *,
        value: Type[Total] | None = None,
    ) -> dsl.Table[Windowed[K], Total]:
        """Like `GroupedStream.aggregate`, for each session. `merge` combines two sessions that become one."""
        format_ = format_of(initial, value, name, "value")
        return self._aggregate(name, "AGGREGATE", Aggregation(initial, function, merge), format_)
