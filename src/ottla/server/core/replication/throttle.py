"""Replication throttles (KIP-73), which limit the bandwidth of replicas that are catching up.

A throttle only applies to the replicas listed in the topic's configuration, and never to in-sync replicas.
The rate is measured over several recent windows, like Kafka's `SimpleRate`.
"""

from collections import deque
from typing import Final, NamedTuple

from ottla.server.core.replication.config import ReplicationConfig

UNLIMITED: Final = 2**63 - 1
EVERY_REPLICA: Final = "*"


class Throttle:
    """A rate limit for replication traffic in one direction, either as leader or as follower."""

    def __init__(self, windows: int, window_ms: int) -> None:
        self.bytes_per_s = UNLIMITED
        self._windows = windows
        self._window_ms = window_ms
        self._samples: deque[tuple[int, int]] = deque()
        """Each window's monotonic start time and byte count."""

    def record(self, size: int, now_ms: int) -> None:
        """Count bytes that were transferred for throttled replicas."""
        assert size >= 0, "bytes that were transferred count once"
        if self._samples and now_ms - self._samples[-1][0] < self._window_ms:
            since_ms, before = self._samples.pop()
            self._samples.append((since_ms, before + size))
        else:
            self._drop_expired(now_ms)  # `is_exceeded` drops samples only if a limit is set
            self._samples.append((now_ms, size))

    def is_exceeded(self, now_ms: int) -> bool:
        """Return whether the rate is above the limit."""
        if self.bytes_per_s == UNLIMITED:
            return False

        self._drop_expired(now_ms)
        if not self._samples:
            return False

        assert now_ms >= self._samples[-1][0], "samples have monotonic times"
        measured_ms = max(now_ms - self._samples[0][0], self._window_ms)
        return sum(size for _, size in self._samples) * 1000 > self.bytes_per_s * measured_ms

    def _drop_expired(self, now_ms: int) -> None:
        while self._samples and now_ms - self._samples[0][0] >= self._windows * self._window_ms:
            self._samples.popleft()


class Throttles(NamedTuple):
    """A broker's replication throttles."""

    leader: Throttle
    follower: Throttle
    directories: Throttle
    """The throttle for moves between the broker's log directories."""


def is_throttled(replicas: frozenset[str], partition: int, broker: int) -> bool:
    """Return whether `replicas`, a set of `partition:broker` entries, includes the given replica."""
    return bool(replicas) and (EVERY_REPLICA in replicas or f"{partition}:{broker}" in replicas)


def create_throttles(config: ReplicationConfig) -> Throttles:
    """Create a broker's throttles, initially with no rate limits."""
    windows = config.replication_quota_window_num
    window_ms = 1000 * config.replication_quota_window_size_seconds
    between_directories = Throttle(
        config.alter_log_dirs_replication_quota_window_num,
        1000 * config.alter_log_dirs_replication_quota_window_size_seconds,
    )
    return Throttles(Throttle(windows, window_ms), Throttle(windows, window_ms), between_directories)
