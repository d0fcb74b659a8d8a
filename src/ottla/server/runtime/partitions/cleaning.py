"""The log cleaner, which compacts the log with the highest dirty ratio first (`LogCleaner`)."""

import asyncio
import logging
from collections.abc import Iterator
from contextlib import closing
from functools import partial

from ottla.host.ports import Disk
from ottla.protocol.disk_reserve import writable_bytes
from ottla.protocol.records.work import Job
from ottla.server.core.log.compaction.cleanable import Cleanable, cleanable, must_roll, pick_log_to_compact
from ottla.server.core.log.compaction.cleaner import Cleaned, Cleaning, CleaningAborted, NoRoomToClean, clean
from ottla.server.core.log.compaction.offset_map import OffsetMap
from ottla.server.core.log.files.disk_waits import DiskSteps, DiskWait, wait_for
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.readable_log import UNREADABLE
from ottla.server.core.replication.throttle import UNLIMITED
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.disk_steps import complete, complete_all, end_of
from ottla.server.runtime.partitions.log_directories import LogDirectories
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.partitions.partitions import Partitions

_log = logging.getLogger("kafka.log.LogCleaner")
_KEYS_FREED_PER_STEP = 10_000
_THROTTLE_PAUSE_S = 0.1
_NO_ROOM_PAUSE_MS = 60_000


class Cleaner:
    """Cleans one log at a time, in short steps that do not block the event loop."""

    def __init__(
        self,
        partitions: Partitions,
        directories: LogDirectories,
        disk: Disk,
        clock: Clock,
        *,
        backoff_ms: int,
        buffer_bytes: int,
    ) -> None:
        self._partitions = partitions
        self._directories = directories
        self._disk = disk
        self._clock = clock
        self.backoff_ms = backoff_ms
        self.buffer_bytes = buffer_bytes
        self.bytes_per_s: float = UNLIMITED
        """The combined limit for reads and writes. Zero or less means no limit."""
        self._unthrottled_bytes = 0.0
        """Bytes read or written that the cleaner hasn't yet paused for."""
        self._skipped_until_ms: dict[str, int] = {}
        """When to retry each log that was skipped for lack of disk space, keyed by the log's directory."""
        self._room_bytes = 0
        """The maximum size of the cleaned segment that is currently being written."""

    async def run(self) -> None:
        """Compact logs until none need it, then wait for `log.cleaner.backoff.ms` and repeat."""
        next_roll_ms = 0
        while True:
            if self._clock.mono_ms() >= next_roll_ms:
                next_roll_ms = self._clock.mono_ms() + self.backoff_ms // 2
                await self._roll_overdue_segments()

            compacted = [partition for partition in self._partitions if partition.log.config.compacts]
            await complete_all(map(_load_timestamps, compacted))
            dirtiest = pick_log_to_compact(self._candidates())
            if dirtiest is None or not await self._clean(dirtiest):
                await asyncio.sleep(self.backoff_ms / 1000)

    async def _roll_overdue_segments(self) -> None:
        """Roll the active segments whose records are overdue for compaction."""
        now = self._clock.now()
        flushes = list[asyncio.Event]()
        for partition in [
            partition for partition in self._partitions if partition.log.config.has_compaction_deadline
        ]:
            if self._partitions.find(*partition.topic_partition) is not partition or partition.is_offline:
                continue
            try:
                if must_roll(partition.log, now):
                    flushes.append(_roll_and_flush(partition.log, now))
                    await asyncio.sleep(0)
            except OSError as error:
                partition.disk_failed("rolling a segment for", error)

        for flushed in flushes:
            await flushed.wait()

    def _candidates(self) -> Iterator[Cleanable]:
        now = self._clock.now()
        self._skipped_until_ms = {
            path: end for path, end in self._skipped_until_ms.items() if end > now.mono_ms
        }

        for partition in self._partitions:
            log = partition.log
            if not log.config.compacts or partition.is_offline:
                continue
            if log.is_uncleanable or log.directory in self._skipped_until_ms:
                continue
            if len(log.segments) > 1 and not self._directories.is_moving(log.partition):
                checkpoint = self._directories.cleaned_offset(partition.topic_partition)
                # Compaction may only remove an old record once the newer record with the same key is on disk.
                # Otherwise, a power failure could lose both.
                durable = min(partition.high_watermark, log.recovery_point)
                is_fully_replicated = self._partitions.is_fully_replicated(partition)
                yield cleanable(log, checkpoint, durable, now, is_fully_replicated=is_fully_replicated)

    async def _clean(self, found: Cleanable) -> bool:
        """Clean one log. Return whether it succeeded."""
        offsets = OffsetMap(self.buffer_bytes)
        has_succeeded = await self._run_round(found, offsets)

        for _ in range(len(offsets) // _KEYS_FREED_PER_STEP):
            offsets.discard(_KEYS_FREED_PER_STEP)
            await asyncio.sleep(0)
        return has_succeeded

    async def _run_round(self, found: Cleanable, offsets: OffsetMap) -> bool:
        log = found.log
        truncations = log.truncations
        try:
            # Compaction leaves gaps. After a crash, a follower would mistake a gap above the checkpointed
            # recovery point for lost records, and truncate its log there.
            await complete(self._directories.checkpoint_recovery_point(log.partition))
            await self._measure_room(log)
            if log.truncations != truncations:
                return False

            steps = clean(
                found,
                offsets,
                self._clock.now(),
                on_io=self._count_io,
                room_bytes=lambda: self._room_bytes,
                step_sizes=self._partitions.step_sizes,
            )
            with closing(steps):
                cleaned = await self._drive(found, steps)
        except CleaningAborted:
            return False
        except NoRoomToClean:
            _log.warning(
                "Not compacting %s for now: the compacted copy would need more than %d bytes, which is "
                "half of the free space.",
                log.partition,
                self._room_bytes,
            )
            self._skipped_until_ms[log.directory] = (
                self._clock.mono_ms() + self.backoff_ms + _NO_ROOM_PAUSE_MS
            )
            return False
        except OSError as error:
            log.fail(error)
            return False
        except UNREADABLE as error:
            _log.warning(
                "Unexpected exception while cleaning %s: %s. Marking its partition as uncleanable",
                log.partition,
                error,
            )
            log.is_uncleanable = True
            return False

        self._directories.set_cleaned_offset(log.partition, cleaned.end_offset)
        _log.info(
            "Log cleaner cleaned log %s (dirty section = [%d, %d]): %d bytes reduced to %d, %d records to %d",
            log.partition,
            cleaned.start_offset,
            cleaned.end_offset,
            cleaned.bytes_read,
            cleaned.bytes_written,
            cleaned.records_read,
            cleaned.records_written,
        )
        return True

    async def _measure_room(self, log: PartitionLog) -> None:
        """Limit the next cleaned segment to half of the free disk space.

        Filling the disk would make the log directory fail.
        """
        directory = self._directories.directory_of(log.partition)
        usage = None if directory is None else await directory.measure()
        if usage is None:
            raise CleaningAborted(f"{log.partition} was deleted, or its directory has failed")
        self._room_bytes = writable_bytes(*usage) // 2

    def _count_io(self, size: int) -> None:
        if 0 < self.bytes_per_s < UNLIMITED:
            self._unthrottled_bytes += size

    async def _throttle(self) -> None:
        """Pause long enough to keep I/O within the rate limit. The limit may change during the pause."""
        while 0 < (allowed := self.bytes_per_s * _THROTTLE_PAUSE_S) <= self._unthrottled_bytes:
            self._unthrottled_bytes -= allowed
            await asyncio.sleep(_THROTTLE_PAUSE_S)

    async def _drive(self, found: Cleanable, steps: Cleaning) -> Cleaned:
        while True:
            await self._throttle()
            if self._is_moving(found.log):
                raise CleaningAborted(f"{found.log.partition} is moving to another directory")

            try:
                pause = next(steps)
            except StopIteration as done:
                result: Cleaned = done.value
                return result

            if isinstance(pause, DiskWait):
                await end_of(pause)
            elif isinstance(pause, Job):
                await asyncio.to_thread(pause.run)
            elif pause is not None:
                sync = partial(self._disk.sync_later, pause, directories=[found.log.directory])
                await complete(wait_for(sync))
                await self._measure_room(found.log)
            else:
                await asyncio.sleep(0)

    def _is_moving(self, log: PartitionLog) -> bool:
        """Return whether the log is being copied to another directory or has been replaced by a copy."""
        partition = self._partitions.find(*log.partition)
        return partition is None or partition.log is not log or self._directories.is_moving(log.partition)


def _load_timestamps(partition: Partition) -> DiskSteps[None]:
    """Read the timestamps that `cleanable` needs."""
    return partition.preload(lambda log: [segment.read_timestamps() for segment in log.segments])


def _roll_and_flush(log: PartitionLog, now: Now) -> asyncio.Event:
    """Roll the active segment, and return an event that is set once its flush finishes."""
    flushed = asyncio.Event()
    log.roll(now)
    log.sync_later(lambda _: flushed.set())  # the log reports any failure itself
    return flushed
