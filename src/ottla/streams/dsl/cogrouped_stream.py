"""Several grouped streams that are aggregated into one table (KIP-150)."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta
from typing import Any, Generic, overload

from ottla.streams import aggregations, dsl
from ottla.streams.dsl.type_variables import K, Other, Total
from ottla.streams.state.window_keys import Windowed
from ottla.streams.steps import Step
from ottla.streams.types import (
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


class _Cogroups(Generic[K, Total]):
    """Records of several streams, grouped by key, or by key and window."""

    def __init__(
        self, parts: list[tuple[Step, Callable[[Any, Any], Any]]], windows: Windows | None = None
    ) -> None:
        """`parts` are the streams, each with the function that adds one of its values."""
        self._parts, self._windows = parts, windows

    def _aggregate(
        self, name: str, initial: Any, value: Any, merge: Any = None, ttl: timedelta | None = None
    ) -> dsl.Table[K, Total]:
        format_ = format_of(initial, value, name, "value")
        return dsl.Table(
            *aggregations.aggregate_cogrouped(self._parts, self._windows, name, initial, format_, merge, ttl)
        )


class _FixedCogroups(_Cogroups[K, Total]):
    """Groups that never merge, unlike sessions."""

    def aggregate(
        self,
        name: str,
        initial: Callable[[], Total],
        *,
        value: Type[Total] | None = None,
        ttl: timedelta | None = None,
    ) -> dsl.Table[K, Total]:
        """Combine the values of all streams. The results are in the store `name`."""
        return self._aggregate(name, initial, value, ttl=ttl)


class CogroupedStream(_FixedCogroups[K, Total]):
    """Several streams that are grouped by the same keys, to aggregate them together."""

    def cogroup(
        self, other: dsl.GroupedStream[K, Other], function: Callable[[Total, Other], Total]
    ) -> CogroupedStream[K, Total]:
        """Add another stream. `function` adds a value of this stream to the result."""
        self._parts[0][0].check_same_app(other.step)
        return CogroupedStream([*self._parts, (other.step, function)])

    @overload
    def windowed_by(self, windows: TimeWindows | SlidingWindows) -> WindowedCogroupedStream[K, Total]: ...

    @overload
    def windowed_by(self, windows: SessionWindows) -> SessionCogroupedStream[K, Total]: ...

    def windowed_by(self, windows: Any) -> Any:
        """Aggregate the records of each window separately."""
        check_are_windows(windows)
        create = SessionCogroupedStream if isinstance(windows, SessionWindows) else WindowedCogroupedStream
        return create(self._parts, windows)


class WindowedCogroupedStream(_FixedCogroups[Windowed[K], Total], Generic[K, Total]):
    """Records of several streams, grouped by key and window."""


class SessionCogroupedStream(_Cogroups[Windowed[K], Total], Generic[K, Total]):
    """Records of several streams, grouped by key and session."""

    def aggregate(
        self,
        name: str,
        initial: Callable[[], Total],
        merge: Callable[[Total, Total], Total],
        *,
        value: Type[Total] | None = None,
    ) -> dsl.Table[Windowed[K], Total]:
        """Combine the values of all streams. `merge` combines two sessions that become one."""
        return self._aggregate(name, initial, value, merge)
