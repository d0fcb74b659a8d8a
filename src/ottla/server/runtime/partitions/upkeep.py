"""Periodic log maintenance: retention, compaction, flushing and checkpoints (`LogManager`)."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass
from typing import Any

from ottla.server.core.log.producers.state import PRODUCER_EXPIRATION_MS
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.loop.disk_steps import complete
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.partitions.cleaning import Cleaner
from ottla.server.runtime.partitions.log_directories import LogDirectories
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.partitions.partitions import Partitions

_log = logging.getLogger("kafka.log.UnifiedLog")
_SLICE_MS = 20
_HIGH_WATERMARKS_PER_STEP = 1_000
_NEVER_MS = 2**31
_SHORT_RETENTION_CHECK_MS = 10_000


@dataclass(frozen=True, slots=True)
class UpkeepSchedule:
    """The maintenance intervals in milliseconds, each documented with its Kafka setting."""

    retention_check_ms: int = 300_000
    """`log.retention.check.interval.ms`"""
    high_watermark_checkpoint_ms: int = 5_000
    """`replica.high.watermark.checkpoint.interval.ms`"""
    offset_checkpoint_ms: int = 60_000
    """`log.flush.offset.checkpoint.interval.ms`"""
    flush_check_ms: int = 2**63 - 1
    """`log.flush.scheduler.interval.ms`"""
    producer_expiration_check_ms: int = 600_000
    """`producer.id.expiration.check.interval.ms`"""


class Upkeep:
    """Runs a broker's periodic log maintenance, in short steps to keep request latency low."""

    def __init__(
        self,
        partitions: Partitions,
        directories: LogDirectories,
        cleaner: Cleaner | None,
        schedule: UpkeepSchedule,
        clock: Clock,
        deadlines: Deadlines,
        tasks: Tasks,
    ) -> None:
        self._partitions = partitions
        self._directories = directories
        self._cleaner = cleaner
        self._schedule = schedule
        self._clock = clock
        self._deadlines = deadlines
        self._tasks = tasks
        self._running: dict[asyncio.Task[None], None] = {}
        self._is_over = False
        self.producer_expiration_ms = PRODUCER_EXPIRATION_MS

    def start(self) -> None:
        """Write the first checkpoint and start all periodic work.

        The first checkpoint lists every existing log, so any log missing from it must have been created
        later.
        """
        schedule = self._schedule
        list(self._directories.checkpoint_steps())

        self._checkpoint_high_watermarks_later()
        self._every(schedule.offset_checkpoint_ms, lambda: self._start(self._checkpoint_logs()))
        self._walk_every(schedule.retention_check_ms, self._delete_expired)
        self._start(self._make_room_while_short())
        self._walk_every(schedule.producer_expiration_check_ms, self._expire_producers)
        self._walk_every(schedule.flush_check_ms, self._flush)
        if self._cleaner is not None:
            self._start(self._cleaner.run())

    async def stop(self) -> None:
        """Cancel all maintenance work. Call this before closing the logs."""
        self._is_over = True
        await self._tasks.end(self._running)

    def _start(self, work: Coroutine[Any, Any, None]) -> None:
        task = self._tasks.start(work)
        self._running[task] = None
        task.add_done_callback(self._running.pop)

    async def _checkpoint_logs(self) -> None:
        for _ in self._directories.checkpoint_steps():
            await asyncio.sleep(_SLICE_MS / 1000)  # a response can take several event-loop iterations

    def _checkpoint_high_watermarks_later(self) -> None:
        def begin() -> None:
            if not self._is_over:
                self._start(self._checkpoint_high_watermarks())

        self._deadlines.after(self._schedule.high_watermark_checkpoint_ms, begin)

    async def _checkpoint_high_watermarks(self) -> None:
        partitions = list(self._partitions)
        for start in range(0, len(partitions), _HIGH_WATERMARKS_PER_STEP):
            step = partitions[start : start + _HIGH_WATERMARKS_PER_STEP]
            offsets = [(partition.log, partition.replica.high_watermark) for partition in step]
            for log, high_watermark in offsets:
                log.checkpoint_producers(high_watermark)
            for directory in self._directories.all():
                directory.update_high_watermarks(offsets)
            await asyncio.sleep(0)

        for directory in self._directories.all():
            directory.checkpoint_high_watermarks()
        self._checkpoint_high_watermarks_later()

    async def _make_room_while_short(self) -> None:
        """Apply retention frequently while any broker is low on space, since producers are blocked."""
        while True:
            await asyncio.sleep(_SHORT_RETENTION_CHECK_MS / 1000)
            if self._partitions.space.low_space:
                await self._walk(self._make_room)

    async def _make_room(self, partition: Partition) -> None:
        if self._partitions.short_directories:
            # Remove previously deleted files before expiring more, so that responses can still read the newly
            # expired files.
            partition.log.remove_deleted_files()
        await self._delete_expired(partition)

    async def _delete_expired(self, partition: Partition) -> None:
        await complete(partition.preload(lambda log: [segment.largest for segment in log.segments]))
        if partition.is_offline or partition.log.is_deleted:
            return

        log = partition.log
        log.release_indexes()
        is_disk_full = self._partitions.must_make_room(partition)
        for deletion in log.delete_expired(
            self._clock.now(), partition.high_watermark, is_disk_full=is_disk_full
        ):
            _log.info(
                "[UnifiedLog partition=%s, dir=%s] Deleting segments due to %s: %s",
                partition.topic_partition,
                log.directory,
                deletion.reason.value,
                deletion.base_offsets,
            )
            partition.wake()  # fetch sessions must send the new log start offset

    async def _expire_producers(self, partition: Partition) -> None:
        for _ in partition.log.remove_expired_producers(self._clock.now(), self.producer_expiration_ms):
            await asyncio.sleep(0)

    async def _flush(self, partition: Partition) -> None:
        partition.log.flush_if_due(self._clock.now())

    def _every(self, interval_ms: int, work: Callable[[], None]) -> None:
        def run() -> None:
            if not self._is_over:
                work()
                self._every(interval_ms, work)

        self._deadlines.after(interval_ms, run)

    def _walk_every(self, interval_ms: int, work: Callable[[Partition], Awaitable[None]]) -> None:
        def begin() -> None:
            self._start(self._walk(work))

        if interval_ms < _NEVER_MS:
            self._every(interval_ms, begin)

    async def _walk(self, work: Callable[[Partition], Awaitable[None]]) -> None:
        slice_start_ms = self._clock.mono_ms()

        for partition in list(self._partitions):
            if self._partitions.find(*partition.topic_partition) is partition and not partition.is_offline:
                try:
                    await work(partition)
                except OSError as error:
                    partition.disk_failed("deleting segments for", error)
            if self._clock.mono_ms() - slice_start_ms >= _SLICE_MS:
                await asyncio.sleep(0)
                slice_start_ms = self._clock.mono_ms()
