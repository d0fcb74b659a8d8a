"""Totals, rates and latencies. As in Java, rates and latencies cover the last 30 to 60 seconds."""

from collections import Counter
from itertools import zip_longest
from math import inf, nan
from typing import Final, NamedTuple

_WINDOW_S: Final = 30
_ELAPSED_S_MIN: Final = 0.001


class MetricName(NamedTuple):
    """A metric's name, group and group-specific tags.

    Java: `MetricName`.

    Example:
        ```python
        sent = producer.metrics()[MetricName("record-send-total", "producer-metrics")]
        ```
    """

    name: str
    group: str
    task_id: str | None = None
    subject: str | None = None
    """The name of the node, topic or store."""


class Latency(NamedTuple):
    """A summary of measured durations."""

    samples: int = 0
    sum_ms: float = 0
    min_ms: float = inf
    max_ms: float = -inf

    def merge(self, other: "Latency") -> "Latency":
        return Latency(
            self.samples + other.samples,
            self.sum_ms + other.sum_ms,
            min(self.min_ms, other.min_ms),
            max(self.max_ms, other.max_ms),
        )


class _Window(NamedTuple):
    start_s: float
    totals: dict[MetricName, int]
    """The totals at `start_s`."""
    latencies: dict[MetricName, Latency]


class Sensors:
    """The measurements for a process or task. `values` adds suffixes such as `-total` to their names."""

    def __init__(self, now_s: float) -> None:
        self.totals = Counter[MetricName]()
        self.gauges: dict[MetricName, float] = {}
        """The current gauge values, keyed by their full names."""
        self._windows = _Window(now_s, {}, {}), _Window(now_s, {}, {})
        """The previous and current windows. The pair is replaced atomically, so that other threads can read
        it."""

    def measure(self, name: MetricName, latency: Latency) -> None:
        latencies = self._windows[1].latencies
        latencies[name] = latency.merge(latencies[name]) if name in latencies else latency

    def advance(self, now_s: float) -> None:
        """Start a new window if the current one is over."""
        current = self._windows[1]
        if now_s >= current.start_s + _WINDOW_S:
            empty = dict.fromkeys(current.latencies, Latency())
            self._windows = current, _Window(now_s, dict(self.totals), empty)

    def values(self, now_s: float) -> dict[MetricName, float]:
        """Return all metrics.

        Other threads may call this method, so it copies each dict before iterating over it.
        """
        (previous, current) = self._windows
        metrics = self.gauges.copy()
        elapsed_s = max(now_s - previous.start_s, _ELAPSED_S_MIN)

        for name, total in dict(self.totals).items():
            metrics |= _with_suffixes(
                name, total=total, rate=(total - previous.totals.get(name, 0)) / elapsed_s
            )

        for name, latency in current.latencies.copy().items():
            samples, sum_ms, min_ms, max_ms = latency.merge(previous.latencies.get(name, Latency()))
            values = (min_ms, sum_ms / samples, max_ms) if samples else (nan, nan, nan)
            metrics |= _with_suffixes(name, min=values[0], avg=values[1], max=values[2])

        return metrics


def _with_suffixes(name: MetricName, **values: float) -> dict[MetricName, float]:
    return {name._replace(name=f"{name.name}-{suffix}"): value for suffix, value in values.items()}


class Rates:
    """Computes per-second rates from counters that started at 0."""

    def __init__(self, start_s: float) -> None:
        self._previous: tuple[float, tuple[float, ...]] = start_s, ()
        self._current: tuple[float, tuple[float, ...]] = start_s, ()
        """The current window's start time, and the totals at that time."""

    def per_second(self, now_s: float, *totals: float) -> list[float]:
        """Return each total's rate of increase since the start of the previous window."""
        if now_s >= self._current[0] + _WINDOW_S:
            self._previous = self._current
            self._current = (now_s, totals)

        start_s, earlier = self._previous
        elapsed_s = max(now_s - start_s, _ELAPSED_S_MIN)
        return [(total - before) / elapsed_s for total, before in zip_longest(totals, earlier, fillvalue=0.0)]
