"""Collects producer statistics per interval and overall, in Kafka's format. Times are in milliseconds."""

import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass

_MIB = 1024 * 1024
_SAMPLES_MAX = 500_000


@dataclass(slots=True)
class _Totals:
    """Running totals for the records sent since `began`."""

    began: int
    count: int = 0
    size: int = 0
    total_ms: int = 0
    longest_ms: int = 0

    def add(self, latency_ms: int, size: int) -> None:
        self.count += 1
        self.size += size
        self.total_ms += latency_ms
        self.longest_ms = max(self.longest_ms, latency_ms)

    def rates(self, now: int) -> tuple[float, float]:
        """Return the records per second and the MiB per second.

        The elapsed time is taken to be at least one millisecond.
        """
        elapsed_s = max(1, now - self.began) / 1000
        return self.count / elapsed_s, self.size / elapsed_s / _MIB

    def average_ms(self, digits: int) -> str:
        return f"{self.total_ms / self.count:.{digits}f}" if self.count else "NaN"


class Latencies:
    """Tracks record latencies. With `steady`, it covers only the records sent after the warm-up."""

    def __init__(
        self, expected: int, interval_ms: int, clock: Callable[[], int], *, steady: bool = False
    ) -> None:
        self._interval_ms = interval_ms
        self._clock = clock
        self._steady = steady
        self._every = max(1, expected // _SAMPLES_MAX)
        self._samples: list[int] = []
        self._whole = _Totals(clock())
        self._window = _Totals(clock())
        self.silent = False
        """Whether to skip the per-interval reports, because another instance is printing them."""

    def record(self, latency_ms: int, size: int) -> None:
        if self._whole.count % self._every == 0:
            self._samples.append(latency_ms)
        self._whole.add(latency_ms, size)
        self._window.add(latency_ms, size)

        now = self._clock()
        if now - self._window.began >= self._interval_ms:
            self._report_window(now)
            self._window = _Totals(now)

    def report(self) -> None:
        """Print the totals."""
        span = self._whole
        per_s, mib_per_s = span.rates(self._clock())
        p50, p95, p99, p999 = percentiles(self._samples, 0.5, 0.95, 0.99, 0.999)
        sys.stdout.write(
            f"{span.count}{' steady state' if self._steady else ''} records sent, {per_s:f} records/sec "
            f"({mib_per_s:.2f} MB/sec), {span.average_ms(2)} ms avg latency, {span.longest_ms:.2f} ms max "
            f"latency, {p50} ms 50th, {p95} ms 95th, {p99} ms 99th, {p999} ms 99.9th.\n"
        )

    def _report_window(self, now: int) -> None:
        span = self._window
        if self._steady and span.count == self._whole.count:
            sys.stdout.write("In steady state.\n")
        if not self.silent:
            per_s, mib_per_s = span.rates(now)
            sys.stdout.write(
                f"{span.count} records sent, {per_s:.1f} records/sec ({mib_per_s:.2f} MB/sec), "
                f"{span.average_ms(1)} ms avg latency, {span.longest_ms:.1f} ms max latency.\n"
            )
        sys.stdout.flush()


def percentiles(samples: Sequence[int], *shares: float) -> list[int]:
    """Return the percentiles given by `shares` (such as 0.95), or zeros if there are no samples."""
    ordered = sorted(samples) or [0]
    return [ordered[min(int(share * len(ordered)), len(ordered) - 1)] for share in shares]
