"""The metrics that the benchmarks report, with their units, and functions that format their values."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Figure:
    """A metric that a benchmark reports, such as CPU time."""

    name: str
    unit: str
    more_is_better: bool = False
    is_condition: bool = False
    """Whether the metric describes the test conditions. Reports always show these, without a ratio."""


class Unrepresentative(UserWarning):
    """Warns that a measurement understates a contender's performance. The message explains why."""


Figures = dict[Figure, float]
"""The results of one measurement, with the most important metric first."""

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
PROPORTIONAL = Figure("proportional memory", "MB")
CPU_PER_COMMIT = Figure("CPU per transaction", "ms")
MACHINE_CPU_PER_REQUEST = Figure("machine's CPU per request", "µs")
MACHINE_CPU_PER_MB = Figure("machine's CPU per MB", "ms")
MACHINE_CPU_PER_COMMIT = Figure("machine's CPU per transaction", "ms")
MACHINE_CPU = (MACHINE_CPU_PER_REQUEST, MACHINE_CPU_PER_MB, MACHINE_CPU_PER_COMMIT)
"""The figures that also count the clients, and the kernel's own threads."""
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
    """Format a value for the terminal, with at least three significant digits."""
    digits = next((each for each, least in enumerate((100, 10, 1)) if abs(value) >= least), 3)
    return f"{value:,.{digits}f}"


def rounded(value: float, *, decimals_max: int = 6) -> str:
    """Format a value for the documentation, with two significant digits: 0.74, 4.0, 42 or 20,000.

    Measurements vary too much between runs for a third digit to mean anything.
    """
    if value == 0:
        return "0"

    # Take the exponent after rounding, because 9.96 becomes 10.
    scientific = f"{value:.1e}"
    exponent = int(scientific.partition("e")[2])
    if 1 - exponent > decimals_max:
        return f"{value:.{decimals_max}f}"
    return f"{float(scientific):,.{max(0, 1 - exponent)}f}"
