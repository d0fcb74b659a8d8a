"""Cogrouping, which aggregates several grouped streams into one table (KIP-150)."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta
from typing import Any, Generic, overload

from ottla.streams import dsl
from ottla.streams.dsl import aggregations
from ottla.streams.dsl.key_access import KeyAccess
from ottla.streams.dsl.late_records import Late, add_late_step
from ottla.streams.dsl.steps import Step
from ottla.streams.dsl.type_variables import K, Key, Other, Total
from ottla.streams.state.window_definitions import (
    SessionWindows,
    SlidingWindows,
    TimeWindows,
    Windows,
    check_are_windows,
    extra_retention_ms,
)
from ottla.streams.state.window_keys import Windowed
from ottla.streams.topology.types import Type, format_of
from ottla.streams.topology.user_function import UserFunction


class _Cogroups(KeyAccess, Generic[K, Total]):
    """Records from several streams, grouped by key, or by key and window."""

    def __init__(
        self,
        parts: list[tuple[Step, UserFunction]],
        windows: Windows | None = None,
        late: Late[Any, Any] = None,
        extra_ms: int = 0,
    ) -> None:
        """Each item in `parts` pairs a stream with the function that adds its values to the aggregate."""
        self._parts = parts
        self._windows = windows
        self._late = late
        self._extra_retention_ms = extra_ms

    def _aggregate(
        self,
        name: str,
        initial: Any,
        value: Any,
        merge: UserFunction | None = None,
        ttl: timedelta | None = None,
    ) -> dsl.Table[K, Total]:
        format_ = format_of(initial, value, name, "value")
        merged, values = aggregations.aggregate_cogrouped(
            self._parts,
            self._windows,
            name,
            initial,
            format_,
            merge,
            ttl,
            extra_retention_ms=self._extra_retention_ms,
        )

        if self._windows is not None:
            steps = merged.topology.nodes[merged.name].parents
            for (records, _), step in zip(self._parts, steps, strict=True):
                add_late_step(self._late, records, step, name, "windowed_by")
        return dsl.Table(merged, values)


class _FixedCogroups(_Cogroups[K, Total]):
    """Base class for cogroups without session windows, whose aggregates never need to be merged."""

    def aggregate(
        self,
        name: str,
        initial: Callable[[], Total],
        *,
        value: Type[Total] | None = None,
        ttl: timedelta | None = None,
    ) -> dsl.Table[K, Total]:
        """Combine the values from all streams. The arguments are as in `GroupedStream.aggregate`.

        Java: `CogroupedKStream.aggregate`.
        """
        return self._aggregate(name, initial, value, ttl=ttl)


class CogroupedStream(_FixedCogroups[K, Total], Generic[K, Total, *Key]):
    """Several streams, grouped by the same keys so that they can be aggregated together.

    Java: `CogroupedKStream` (KIP-150).

    Example:
        ```
        charts = pulses.cogroup(Chart.add_pulse).cogroup(orders, Chart.add_order).aggregate("charts", Chart)
        ```
    """

    def with_key(self) -> CogroupedStream[K, Total, K]:
        """Pass the group key as the first argument to the next `cogroup` function."""
        keyed: CogroupedStream[K, Total, K] = self._with_key()
        return keyed

    def cogroup(
        self, other: dsl.GroupedStream[K, Other], function: Callable[[*Key, Total, Other], Total]
    ) -> CogroupedStream[K, Total]:
        """Add another stream. `function` adds a value from this stream to the result.

        Java: `CogroupedKStream.cogroup`.
        """
        self._parts[0][0].check_same_app(other.step)
        return CogroupedStream([*self._parts, (other.step, self._function(function, "total", "value"))])

    @overload
    def windowed_by(
        self,
        windows: TimeWindows | SlidingWindows,
        *,
        late: Late[K, Any] = None,
        retention: timedelta | None = None,
    ) -> WindowedCogroupedStream[K, Total]: ...

    @overload
    def windowed_by(
        self, windows: SessionWindows, *, late: Late[K, Any] = None, retention: timedelta | None = None
    ) -> SessionCogroupedStream[K, Total]: ...

    def windowed_by(
        self, windows: Any, *, late: Late[Any, Any] = None, retention: timedelta | None = None
    ) -> Any:
        """Aggregate the records in each window separately.

        Java: `CogroupedKStream.windowedBy`.

        Args:
            late: As in `GroupedStream.windowed_by`. If it is a function, it is called once per stream.
            retention: How long a window remains available to queries, as in `GroupedStream.windowed_by`.
        """
        check_are_windows(windows)
        create = SessionCogroupedStream if isinstance(windows, SessionWindows) else WindowedCogroupedStream
        return create(self._parts, windows, late, extra_retention_ms(windows, retention))


class WindowedCogroupedStream(_FixedCogroups[Windowed[K], Total], Generic[K, Total]):
    """Records from several streams, grouped by key and window.

    Java: `TimeWindowedCogroupedKStream`.

    Example:
        ```
        daily = cogrouped.windowed_by(TimeWindows(DAY, grace=HOUR)).aggregate("daily", Chart)
        ```
    """


class SessionCogroupedStream(_Cogroups[Windowed[K], Total], Generic[K, Total, *Key]):
    """Records from several streams, grouped by key and session.

    Java: `SessionWindowedCogroupedKStream`.

    Example:
        ```
        sessions = cogrouped.windowed_by(SessionWindows(DAY, grace=HOUR))
        stays = sessions.aggregate("stays", Chart, Chart.merge)
        ```
    """

    def with_key(self) -> SessionCogroupedStream[K, Total, K]:
        """Pass each record's key, without its session, as the first argument to `merge`."""
        keyed: SessionCogroupedStream[K, Total, K] = self._with_key()
        return keyed

    def aggregate(
        self,
        name: str,
        initial: Callable[[], Total],
        merge: Callable[[*Key, Total, Total], Total],
        *,
        value: Type[Total] | None = None,
    ) -> dsl.Table[Windowed[K], Total]:
        """Combine the values from all streams. `merge` combines the results when two sessions merge.

        Java: `SessionWindowedCogroupedKStream.aggregate`.
        """
        return self._aggregate(name, initial, value, self._function(merge, "total", "other"))
