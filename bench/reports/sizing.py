"""Estimates the capacity of one core and of a three-broker cluster from measured CPU times."""

from collections.abc import Iterable
from typing import NamedTuple

from bench.harness.figures import CPU_PER_COMMIT, CPU_PER_MB, CPU_PER_REQUEST, Figure, rounded
from bench.harness.results import OURS, Row

_PER_SECOND = {CPU_PER_REQUEST: (1e6, "/s"), CPU_PER_MB: (1e3, "MB/s"), CPU_PER_COMMIT: (1e3, "/s")}
"""For each figure, the number of its time units in a second, and the unit of the resulting rate."""
_BUSY_CORES = 1.5
"""Each of the three brokers keeps half a core in reserve, in case another broker fails."""
_REPLICATION_COST = 4
"""The cost multiplier for three replicas: the leader sends each write twice, and both followers append it."""


class _Work(NamedTuple):
    """A kind of work, and the case that measures it on one node."""

    text: str
    case: str
    figure: Figure
    is_replicated: bool = True


_WORK = (
    _Work(
        "small writes, one record per request",
        "produce 100 B, 64 connections, with fsync",
        CPU_PER_REQUEST,
    ),
    _Work("batched writes", "librdkafka produces 1 kB, with fsync", CPU_PER_MB),
    _Work("batched writes over TLS", "librdkafka produces 1 kB over TLS, with fsync", CPU_PER_MB),
    _Work("batched reads", "librdkafka consumes 1 kB", CPU_PER_MB, is_replicated=False),
    _Work("offset commits", "offset commit, 8 connections, with fsync", CPU_PER_REQUEST),
    _Work("transactions", "50 producers commit transactions, with fsync", CPU_PER_COMMIT),
)


def capacities(rows: Iterable[Row]) -> list[tuple[str, str, str]]:
    """Return each workload's description, with the rates that one core and three brokers can sustain."""
    costs = {(row.case, row.figure): row.by[OURS].median for row in rows if OURS in row.by}
    return [
        (
            text,
            _rate(figure, cost),
            _rate(figure, cost * (_REPLICATION_COST if is_replicated else 1) / _BUSY_CORES),
        )
        for text, case, figure, is_replicated in _WORK
        if (cost := costs.get((case, figure)))
    ]


def _rate(figure: Figure, cost: float) -> str:
    """Format a rate with two significant digits."""
    second, unit = _PER_SECOND[figure]
    return f"{rounded(second / cost)} {unit}"
