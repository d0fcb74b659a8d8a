"""What one core and a cluster of three brokers can serve, computed from the CPU time of some cases."""

from collections.abc import Iterable
from typing import NamedTuple

from bench.figures import CPU_PER_COMMIT, CPU_PER_MB, CPU_PER_REQUEST, Figure
from bench.results import OURS, Row

_PER_SECOND = {CPU_PER_REQUEST: (1e6, "/s"), CPU_PER_MB: (1e3, "MB/s"), CPU_PER_COMMIT: (1e3, "/s")}
"""The units of a figure in one second, and the unit of the rate."""
_BUSY_CORES = 1.5
"""Each of three brokers keeps half of its core for the failure of another broker."""
_REPLICATION_COST = 4
"""The factor for a write with three replicas: the leader sends it twice, and each follower writes it."""


class _Work(NamedTuple):
    """A kind of work, and the case that measures it on one node."""

    text: str
    case: str
    figure: Figure
    is_replicated: bool = True


_WORK = (
    _Work(
        "small writes, one record in each request",
        "produce 100 B, 64 connections, with fsync",
        CPU_PER_REQUEST,
    ),
    _Work("writes in batches", "librdkafka produces 1 kB, with fsync", CPU_PER_MB),
    _Work("the same over TLS", "librdkafka produces 1 kB over TLS, with fsync", CPU_PER_MB),
    _Work("reads in batches", "librdkafka consumes 1 kB", CPU_PER_MB, is_replicated=False),
    _Work("commits of offsets", "offset commit, 8 connections, with fsync", CPU_PER_REQUEST),
    _Work("transactions", "50 producers commit transactions, with fsync", CPU_PER_COMMIT),
)


def capacities(rows: Iterable[Row]) -> list[tuple[str, str, str]]:
    """Return each kind of work, with the rates of one core and of three brokers."""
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
    return f"{float(f'{second / cost:.2g}'):,.0f} {unit}"
