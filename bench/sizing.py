"""What one core of a node can serve, computed from the CPU time of some cases."""

from collections.abc import Iterable

from bench.figures import CPU_PER_COMMIT, CPU_PER_MB, CPU_PER_REQUEST, Figure
from bench.results import OURS, Row

_PER_SECOND = {CPU_PER_REQUEST: (1e6, "/s"), CPU_PER_MB: (1e3, "MB/s"), CPU_PER_COMMIT: (1e3, "/s")}
"""The units of a figure in one second, and the unit of the rate."""
_WORK: dict[tuple[str, Figure], str] = {
    ("produce 100 B, 64 connections", CPU_PER_REQUEST): "small writes, one record in each request",
    ("librdkafka produces 1 kB", CPU_PER_MB): "writes in batches",
    ("librdkafka produces 1 kB over TLS", CPU_PER_MB): "the same over TLS",
    ("librdkafka consumes 1 kB", CPU_PER_MB): "reads in batches",
    ("50 producers commit transactions", CPU_PER_COMMIT): "transactions",
    ("heartbeats of 1,000 idle consumers", CPU_PER_REQUEST): "heartbeats of consumers",
    ("compaction", CPU_PER_MB): "compaction of records of 1 kB",
}


def per_core(rows: Iterable[Row]) -> list[tuple[str, str]]:
    """Return each kind of work, and its rate with two significant digits."""
    costs = {(row.case, row.figure): row.by[OURS].median for row in rows if OURS in row.by}
    return [(text, _rate(key[1], costs[key])) for key, text in _WORK.items() if key in costs]


def _rate(figure: Figure, cost: float) -> str:
    second, unit = _PER_SECOND[figure]
    return f"{float(f'{second / cost:.2g}'):,.0f} {unit}"
