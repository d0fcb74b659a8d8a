"""Collects one component's metrics, named as in KIP-714 but without the prefix."""

from collections import Counter
from collections.abc import Callable
from functools import cache
from typing import Final, NamedTuple

from ottla.metrics.sensors import Latency, MetricName, Sensors

_GROUPS: Final = ("coordinator.", "fetch.manager.", "node.")
"""Name prefixes that Java's `metrics()` puts into the metric's group instead of its name."""


class Metric(NamedTuple):
    """A single metric value to report."""

    name: str
    value: float
    node: int | None = None
    """The node that the request was sent to, for per-node metrics."""
    is_total: bool = False
    """Whether `value` is a counter that only increases."""


class _Measured:
    """Aggregates the values measured since the last report."""

    __slots__ = ("count", "largest", "total")

    def __init__(self) -> None:
        self.count = 0
        self.total = 0.0
        self.largest = 0.0


class Collector:
    """Records a component's measurements for two independent readers, `report` and `values`."""

    def __init__(self, now_s: Callable[[], float]) -> None:
        self._now_s = now_s
        self._sensors = Sensors(now_s())
        self._watched_totals: dict[str, Callable[[], int]] = {}
        self._watched_gauges: dict[str, Callable[[], float]] = {}
        self._measured: dict[tuple[str, int | None], _Measured] = {}
        self._counted: dict[str, int] = {}
        self._reported: dict[str, int] = {}
        """The values in `_counted` at the time of the last report."""
        self._shares: dict[str, float] = {}
        self.gauges: dict[str, float] = {}
        """The current gauge values, keyed by name."""

    def measure(self, name: str, value: float, node: int | None = None) -> None:
        """Record a value towards the average, `name.avg`, and the maximum, `name.max`."""
        measured = self._measured.get((name, node))
        if measured is None:
            measured = self._measured[name, node] = _Measured()

        measured.count += 1
        measured.total += value
        if value > measured.largest:
            measured.largest = value
        self._sensors.measure(_java_name(name, node), Latency(1, value, value, value))

    def watch_total(self, name: str, read: Callable[[], int]) -> None:
        """Call `read` for the value of `name.total` whenever the metrics are read."""
        self._watched_totals[name] = read

    def watch_gauge(self, name: str, read: Callable[[], float]) -> None:
        """Call `read` for the value of `name` whenever the metrics are read."""
        self._watched_gauges[name] = read

    def count(self, name: str, more: int = 1) -> None:
        """Increment `name.total`. Its increase per second is reported as `name.rate`."""
        self._counted[name] = self._counted.get(name, 0) + more

    def spend(self, name: str, seconds: float) -> None:
        """Add to the time spent on `name`, which is reported as a fraction of the elapsed time."""
        self._shares[name] = self._shares.get(name, 0) + seconds

    def report(self, period_s: float, *, deltas: bool) -> list[Metric]:
        """Return the metrics for this period. If `deltas` is true, totals cover only this period."""
        self._read_watched()
        period_s = max(period_s, 0.001)

        metrics = [Metric(name, value) for name, value in self.gauges.items()]
        for (name, node), measured in self._measured.items():
            metrics.append(Metric(f"{name}.avg", measured.total / measured.count, node))
            metrics.append(Metric(f"{name}.max", measured.largest, node))
        for name, total in self._counted.items():
            increase = total - self._reported.get(name, 0)
            metrics.append(Metric(f"{name}.rate", increase / period_s))
            metrics.append(Metric(f"{name}.total", increase if deltas else total, is_total=True))
        metrics += [Metric(name, min(spent_s / period_s, 1)) for name, spent_s in self._shares.items()]

        self._measured = {}
        self._reported = dict(self._counted)
        self._shares = dict.fromkeys(self._shares, 0.0)
        return metrics

    def values(self, kind: str) -> dict[MetricName, float]:
        """Return the metrics, named as the Java client's `metrics()` names them.

        `kind` is the prefix of each metric group's name, such as `producer` in `producer-metrics`.

        Rates and latencies cover the last 30 to 60 seconds if this method is called regularly.
        """
        self._read_watched()
        self._sensors.totals = Counter({_java_name(name): total for name, total in self._counted.items()})
        self._sensors.gauges = {_java_name(name): value for name, value in self.gauges.items()}
        self._sensors.advance(self._now_s())

        metrics = self._sensors.values(self._now_s()).items()
        return {name._replace(group=f"{kind}-{name.group}"): value for name, value in metrics}

    def _read_watched(self) -> None:
        self._counted |= {name: read() for name, read in self._watched_totals.items()}
        self.gauges |= {name: read() for name, read in self._watched_gauges.items()}


@cache
def _java_name(name: str, node: int | None = None) -> MetricName:
    group = next(filter(name.startswith, _GROUPS), "")
    return MetricName(
        name.removeprefix(group).replace(".", "-"),
        f"{group}metrics".replace(".", "-"),
        subject=None if node is None else f"node-{node}",
    )
