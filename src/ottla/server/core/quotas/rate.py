"""Measures a client's usage over a sliding time window (Kafka's `Rate` and `TokenBucket`)."""

from collections import deque
from typing import Final, NamedTuple

_THROTTLE_MAX_MS: Final = 2**31 - 1
"""The largest throttle time that fits into a response's 32-bit field."""


class Windows(NamedTuple):
    """The number and size of the sample windows over which rates are measured."""

    number: int
    size_ms: int


class Rate:
    """Measures the average usage per second over a sliding window.

    The average always covers at least `number - 1` whole windows, which lets a client use several seconds'
    worth of its quota in one burst.
    """

    def __init__(self, windows: Windows) -> None:
        self._windows = windows
        self._samples: deque[tuple[int, float]] = deque()
        """Each window's start time and total usage."""

    def throttle_ms(self, limit: float, now_ms: int) -> int:
        """Return how long the client must wait for its rate to drop back below `limit`."""
        self._forget_old(now_ms)
        if not self._samples:
            return 0

        number, size_ms = self._windows
        elapsed_ms = now_ms - self._samples[0][0]
        elapsed_ms += max(0, number - 1 - elapsed_ms // size_ms) * size_ms
        elapsed_ms = max(elapsed_ms, 1)

        rate = sum(amount for _, amount in self._samples) * 1000 / elapsed_ms
        return round(min((rate - limit) / limit * elapsed_ms, _THROTTLE_MAX_MS)) if rate > limit else 0

    def record(self, amount: float, now_ms: int) -> None:
        """Record the client's usage. A negative amount undoes an earlier call."""
        if self._samples and now_ms - self._samples[-1][0] < self._windows.size_ms:
            start_ms, before = self._samples.pop()
            self._samples.append((start_ms, before + amount))
        else:
            self._forget_old(now_ms)
            self._samples.append((now_ms, amount))

    def _forget_old(self, now_ms: int) -> None:
        number, size_ms = self._windows
        while self._samples and now_ms - self._samples[0][0] >= (number + 1) * size_ms:
            self._samples.popleft()


class TokenBucket:
    """A token bucket that refills at a constant rate. Its balance may become negative."""

    def __init__(self, windows: Windows) -> None:
        self._seconds_max = windows.number * windows.size_ms / 1000
        self._tokens: float | None = None
        self._updated_ms = 0

    def throttle_ms(self, limit: float, now_ms: int) -> int:
        """Return how long the client must wait until the balance is no longer negative."""
        tokens = self._refill(limit, now_ms)
        return round(min(-tokens / limit * 1000, _THROTTLE_MAX_MS)) if tokens < 0 else 0

    def take(self, amount: float, limit: float, now_ms: int) -> None:
        self._tokens = self._refill(limit, now_ms) - amount

    def _refill(self, limit: float, now_ms: int) -> float:
        full = self._seconds_max * limit
        if self._tokens is None:
            self._tokens = full
        else:
            self._tokens = min(full, self._tokens + (now_ms - self._updated_ms) / 1000 * limit)
        self._updated_ms = now_ms
        return self._tokens
