"""Exponential back-off with jitter, like Kafka's `ExponentialBackoff` (KIP-580)."""

from typing import Final, NamedTuple

from ottla.host.ports import Entropy

_JITTER: Final = 0.2
_DOUBLINGS_MAX: Final = 63


class Backoff(NamedTuple):
    """Delays that start at `initial_ms` and double with each failure, up to `max_ms`.

    Each delay is multiplied by a random factor between 0.8 and 1.2, so that callers that failed together
    don't retry together. If `max_ms` isn't greater than `initial_ms`, every delay is exactly `max_ms`.
    """

    initial_ms: int
    max_ms: int

    def delay_ms(self, failures: int, entropy: Entropy) -> int:
        """Return the delay after `failures` consecutive failures. `failures` must be at least 1."""
        if self.max_ms <= self.initial_ms:
            return self.max_ms
        factor = 1 + _JITTER * entropy.jitter()
        return min(self.max_ms, round(factor * self.without_jitter_ms(failures)))

    def delay_s(self, failures: int, entropy: Entropy) -> float:
        """Return `delay_ms` in seconds."""
        return self.delay_ms(failures, entropy) / 1000

    def without_jitter_ms(self, failures: int) -> int:
        """Return the delay before the random factor is applied."""
        return min(self.max_ms, self.initial_ms << min(failures - 1, _DOUBLINGS_MAX))
