"""Kinds of results, with their units."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Figure:
    """A kind of result, such as CPU time."""

    name: str
    unit: str
    more_is_better: bool = False
    is_condition: bool = False
    """It describes the conditions of a measurement, so it is always shown, and has no ratio."""


class Unrepresentative(UserWarning):
    """A measurement shows less than its contender can do. The message says why."""


Figures = dict[Figure, float]
"""Results of one measurement, most important figure first."""

TIME = Figure("time", "s")
CPU_TIME = Figure("CPU time", "s")
RESTART = Figure("restart", "s")
STOP = Figure("stop", "s")
FAILOVER = Figure("failover", "s")
FIRST_WRITE = Figure("first write", "s")
FIRST_COMMIT = Figure("first commit", "s")
OLDEST_RECORD = Figure("oldest record", "s")
PAUSE = Figure("longest pause", "s")
LOOP_PAUSE = Figure("longest pause", "ms")
WRITE_WAIT = Figure("longest acks=all wait", "ms")
CPU_SHARE = Figure("CPU", "% of a core")
CPU_OF_NODES = Figure("CPU of all nodes", "% of a core")
BUSIEST_BROKER = Figure("busiest broker", "% of a core")
MACHINE_IDLE = Figure("idle time of the machine", "%", is_condition=True)
CONTROLLER_CPU = Figure("CPU of the active controller", "% of a core")
CPU_PER_REQUEST = Figure("CPU per request", "µs")
CPU_PER_RECORD = Figure("CPU per record", "µs")
CPU_PER_MB = Figure("CPU per MB", "ms")
RESIDENT = Figure("memory", "MB")
PEAK_MEMORY = Figure("peak memory", "MB")
PROPORTIONAL = Figure("memory, shared pages in parts", "MB")
CPU_PER_COMMIT = Figure("CPU per transaction", "ms")
COMMITS = Figure("transactions", "/s", more_is_better=True)
REQUESTS = Figure("requests", "/s", more_is_better=True)
RECORDS = Figure("records", "/s", more_is_better=True)
THROUGHPUT = Figure("throughput", "MB/s", more_is_better=True)
P50 = Figure("latency p50", "ms")
P99 = Figure("latency p99", "ms")
P99_RISE = Figure("p99 / p99 without the reader", "x")
P999 = Figure("latency p99.9", "ms")
COPIES = Figure("copies / lower bound", "x")
SHARE_OF_READING = Figure("rate / librdkafka's", "x", more_is_better=True)
SHARE_OF_BACKUP = Figure("rate / the backup's", "x", more_is_better=True)


def shown(value: float) -> str:
    """Format a value with about three significant digits."""
    digits = next((each for each, least in enumerate((100, 10, 1)) if abs(value) >= least), 3)
    return f"{value:,.{digits}f}"
