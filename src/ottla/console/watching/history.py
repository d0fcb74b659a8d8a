"""The recent history of rates, sizes and lags."""

from array import array
from collections.abc import Iterator, Sequence
from math import isnan, nan
from typing import Final, Literal

from ottla.console.watching.snapshot import Snapshot
from ottla.overview.topics import PartitionState

SPAN_MS: Final = 15 * 60_000
_STEP_MS: Final = 4_000
Measure = Literal["rate", "size", "lag", "behind"]
"""A charted quantity. Topics have `rate` (records per second) and `size` (bytes), and groups have `lag`
(records) and `behind` (milliseconds)."""
ALL: Final = ""
"""The name of the series that totals all user topics or all groups."""


class History:
    """Keeps a time series for each measure of each topic and group. Unknown values are stored as NaN."""

    def __init__(self) -> None:
        self._times_ms: list[int] = []
        self._series: dict[tuple[Measure, str], array[float]] = {}
        """Every series ends at the newest sample, but may be shorter than `_times_ms`."""
        self._last: Snapshot | None = None

    def add(self, snapshot: Snapshot) -> None:
        """Record a sample unless the last one was too recent, and forget deleted topics and groups."""
        if self._last is not None and self._last.cluster.id != snapshot.cluster.id:
            # A different cluster is now running at this address.
            self._series = {}
            self._last = None
        # Drop the history of deleted groups right away, because a new group may soon reuse the name.
        if self._last is not None and not snapshot.groups_gap:
            for name in self._last.groups.keys() - snapshot.groups.keys() - {ALL}:
                self._series.pop(("lag", name), None)
                self._series.pop(("behind", name), None)

        if self._last is not None and 0 <= snapshot.at_ms - self._last.at_ms < _STEP_MS:
            return

        self._times_ms = [time_ms for time_ms in self._times_ms if 0 < snapshot.at_ms - time_ms <= SPAN_MS]
        self._times_ms.append(snapshot.at_ms)

        values = {key: nan if value is None else value for key, value in self._values(snapshot)}
        rates = [rate for name in snapshot.user_topics if not isnan(rate := values["rate", name])]
        values["rate", ALL] = sum(rates) if self._last else nan
        if snapshot.groups_gap:
            values = {key: nan for key in self._series if key[0] in ("lag", "behind")} | values

        self._series = {key: self._series.get(key) or array("d") for key in values}
        for key, series in self._series.items():
            series.append(values[key])
            del series[: -len(self._times_ms)]
        self._last = snapshot

    def points(self, measure: Measure, name: str = ALL) -> list[tuple[int, float]]:
        """Return a series' known values as (time in ms, value) pairs, oldest first."""
        series = self._series.get((measure, name), ())
        times_ms = self._times_ms[len(self._times_ms) - len(series) :]
        return [(at_ms, value) for at_ms, value in zip(times_ms, series, strict=True) if not isnan(value)]

    def latest(self, measure: Measure, name: str = ALL) -> float | None:
        series = self._series.get((measure, name))
        return None if not series or isnan(series[-1]) else series[-1]

    def _values(self, snapshot: Snapshot) -> Iterator[tuple[tuple[Measure, str], float | None]]:
        for name, partitions in snapshot.topics.items():
            yield ("size", name), snapshot.size_of(name)
            yield ("rate", name), self._rate(name, partitions, snapshot.at_ms)
        for name, group in snapshot.groups.items():
            yield ("lag", name), group.lag
            yield ("behind", name), group.behind_ms
        yield ("size", ALL), snapshot.size
        yield ("lag", ALL), snapshot.lag

    def _rate(self, topic: str, partitions: Sequence[PartitionState], at_ms: int) -> float:
        if self._last is None or at_ms <= self._last.at_ms:
            return nan

        pairs = zip(self._last.topics.get(topic, ()), partitions, strict=False)
        written = [
            max(0, new.end - old.end) for old, new in pairs if old.end is not None and new.end is not None
        ]
        return sum(written) * 1000 / (at_ms - self._last.at_ms) if written else nan
