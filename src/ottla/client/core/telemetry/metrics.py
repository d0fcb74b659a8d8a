"""Metrics of one client. Their names are those of Kafka's Java client, without the prefix (KIP-714)."""

from typing import NamedTuple


class Metric(NamedTuple):
    """One value to send."""

    name: str
    value: float
    node: int | None = None
    """The node that a request was sent to."""
    is_total: bool = False
    """Whether `value` only grows."""


class _Measured:
    """Values since the last report."""

    __slots__ = ("count", "largest", "total")

    def __init__(self) -> None:
        self.count, self.total, self.largest = 0, 0.0, 0.0


class ClientMetrics:
    """Measurements of one client. `report` returns them and starts the next period."""

    def __init__(self) -> None:
        self._measured: dict[tuple[str, int | None], _Measured] = {}
        self._counted: dict[str, int] = {}
        self._reported: dict[str, int] = {}
        """Values of `_counted` in the last report."""
        self._shares: dict[str, float] = {}
        self.gauges: dict[str, float] = {}
        """Current values by name."""

    def measure(self, name: str, value: float, node: int | None = None) -> None:
        """Add a value to the average `name.avg` and the maximum `name.max`."""
        measured = self._measured.get((name, node))
        if measured is None:
            measured = self._measured[name, node] = _Measured()
        measured.count += 1
        measured.total += value
        if value > measured.largest:
            measured.largest = value

    def count(self, name: str, more: int = 1) -> None:
        """Add to `name.total`. `name.rate` is its increase per second."""
        self._counted[name] = self._counted.get(name, 0) + more

    def spend(self, name: str, seconds: float) -> None:
        """Add to the time spent on `name`, which is reported as a fraction of the elapsed time."""
        self._shares[name] = self._shares.get(name, 0) + seconds

    def report(self, period_s: float, *, deltas: bool) -> list[Metric]:
        """Return the metrics of this period. With `deltas`, totals are those of this period too."""
        period_s = max(period_s, 0.001)
        found = [Metric(name, value) for name, value in self.gauges.items()]
        for (name, node), measured in self._measured.items():
            found.append(Metric(f"{name}.avg", measured.total / measured.count, node))
            found.append(Metric(f"{name}.max", measured.largest, node))
        for name, total in self._counted.items():
            increase = total - self._reported.get(name, 0)
            found.append(Metric(f"{name}.rate", increase / period_s))
            found.append(Metric(f"{name}.total", increase if deltas else total, is_total=True))
        found += [Metric(name, min(spent_s / period_s, 1)) for name, spent_s in self._shares.items()]
        self._measured, self._reported = {}, dict(self._counted)
        self._shares = dict.fromkeys(self._shares, 0.0)
        return found
