"""Decides when to write metadata snapshots, and when to delete old ones (KIP-630)."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple

from ottla.server.core.raft.positions import EpochAndOffset

RETENTION_CHECK_MS = 60_000
"""How often to check snapshot retention (the same interval as in Kafka)."""


@dataclass(slots=True)
class SnapshotSchedule:
    """Decides when a snapshot is due, from the bytes applied and the time since the last one.

    `bytes_max` is `metadata.log.max.record.bytes.between.snapshots`. `interval_max_ms` is
    `metadata.log.max.snapshot.interval.ms`, or 0 for no limit.
    """

    bytes_max: int
    interval_max_ms: int
    last_mono_ms: int
    _bytes: int = 0

    def applied(self, size: int, mono_ms: int) -> str | None:
        """Count `size` more committed bytes. If a snapshot is now due, return the reason."""
        self._bytes += size
        if self._bytes >= self.bytes_max:
            return f"we have replayed at least {self.bytes_max} bytes"
        if self.interval_max_ms and mono_ms - self.last_mono_ms >= self.interval_max_ms:
            return f"we have waited at least {self.interval_max_ms // 60_000} minute(s)"
        return None

    def restart(self, mono_ms: int) -> None:
        """Reset the counters after a snapshot has been started or loaded."""
        self._bytes = 0
        self.last_mono_ms = mono_ms


class SnapshotRetention(NamedTuple):
    """The `metadata.max.retention.bytes` and `.ms` limits. A negative value means no limit."""

    bytes_max: int
    ms_max: int

    def next_log_start(
        self,
        sizes: Mapping[EpochAndOffset, int],
        oldest_timestamp_ms: int,
        log_size: int,
        now_ms: int,
    ) -> EpochAndOffset | None:
        """Return the second-oldest snapshot if retention allows deleting the oldest one, or else None.

        Call this again after each deletion. At least one snapshot is always kept. `oldest_timestamp_ms` is
        the timestamp of the oldest snapshot's last record.
        """
        snapshots = sorted(sizes)
        if len(snapshots) < 2:
            return None
        is_large = 0 <= self.bytes_max < log_size + sum(sizes.values())
        is_old = 0 <= self.ms_max < now_ms - oldest_timestamp_ms
        return snapshots[1] if is_large or is_old else None
