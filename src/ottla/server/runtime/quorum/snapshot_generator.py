"""Creates metadata snapshots, and deletes old snapshots and the log that precedes them (KIP-630)."""

import asyncio
import logging
from collections.abc import Callable

from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.raft.events import LogCleaned, SnapshotCreated
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.snapshot_policy import RETENTION_CHECK_MS, SnapshotRetention, SnapshotSchedule
from ottla.server.core.raft.snapshots import snapshot_content
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.loop.disk_steps import complete
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.quorum.driver import QuorumDriver

_log = logging.getLogger("kafka.image.publisher.SnapshotGenerator")


class SnapshotGenerator:
    """Writes one snapshot at a time, in short steps."""

    def __init__(
        self,
        driver: QuorumDriver,
        image: Callable[[], MetadataImage],
        schedule: SnapshotSchedule,
        retention: SnapshotRetention,
        clock: Clock,
        deadlines: Deadlines,
        tasks: Tasks,
    ) -> None:
        self._driver = driver
        self._image = image
        self._schedule = schedule
        self._retention = retention
        self._clock = clock
        self._deadlines = deadlines
        self._tasks = tasks
        self._taken_at: dict[EpochAndOffset, int] = {}
        self._writing = False

    def start(self) -> None:
        self._deadlines.after(RETENTION_CHECK_MS, self._clean)

    def applied(self, size: int) -> None:
        """Start a snapshot if one is due, now that `size` more committed bytes have been published."""
        if self._image().features.metadata_version is None:
            return  # the log doesn't contain any cluster records yet

        reason = self._schedule.applied(size, self._clock.mono_ms())
        if reason is not None and not self._writing:
            self._writing = True
            self._schedule.restart(self._clock.mono_ms())
            self._tasks.start(self._take(reason))

    async def _take(self, reason: str) -> None:
        image = self._image()
        provenance = image.provenance
        snapshot = EpochAndOffset(provenance.epoch, provenance.offset + 1)
        files = self._driver.log.snapshots

        if snapshot not in self._driver.core.replica.log.snapshot_sizes:
            _log.info("Creating new KRaft snapshot file %s because %s.", files.name(snapshot), reason)
            await self._write(snapshot, image)
        self._writing = False

    async def _write(self, snapshot: EpochAndOffset, image: MetadataImage) -> None:
        from ottla.server.core.metadata.snapshot import (
            records_of,  # lazy, since startup doesn't need every record type
        )

        voters = self._driver.core.replica.voters
        files = self._driver.log.snapshots
        size = 0
        last = snapshot.offset - 1
        for batch in snapshot_content(
            snapshot,
            records_of(image),
            last_contained_log_timestamp_ms=image.provenance.timestamp_ms,
            now_ms=self._clock.now().wall_ms,
            kraft_version=voters.kraft_version_at(last),
            voters=voters.voters_at(last),
        ):
            files.write_chunk(snapshot, size, batch)
            size += len(batch)
            await asyncio.sleep(0)

        await complete(files.complete(snapshot))
        self._taken_at[snapshot] = image.provenance.timestamp_ms
        self._driver.step(SnapshotCreated(snapshot, size))

    def _clean(self) -> None:
        """Delete the snapshots that are past retention, and the log up to the oldest remaining snapshot."""
        while not self._driver.is_waiting and (start := self._next_start()) is not None:
            self._driver.step(LogCleaned(start))
            self._taken_at = {kept: time_ms for kept, time_ms in self._taken_at.items() if kept >= start}
        self._deadlines.after(RETENTION_CHECK_MS, self._clean)

    def _next_start(self) -> EpochAndOffset | None:
        sizes = self._driver.core.replica.log.snapshot_sizes
        oldest = min(sizes, default=None)
        if oldest is None:
            return None
        timestamp_ms = self._taken_at.get(oldest, 0)
        return self._retention.next_log_start(
            sizes, timestamp_ms, self._driver.log.size, self._clock.now().wall_ms
        )
