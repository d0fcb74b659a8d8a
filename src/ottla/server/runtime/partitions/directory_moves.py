"""Moves replicas between the log directories of a broker while they are in use (KIP-113).

The batches are copied in parts into a folder with a `-future` name (`ReplicaAlterLogDirsThread`). When the
copy is complete, it replaces the log within one event-loop iteration.
"""

import asyncio
import logging
from collections.abc import Callable

from ottla.protocol.ids import LeaderEpoch, Offset, TopicPartition
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.readable_log import UNREADABLE
from ottla.server.core.replication.throttle import Throttle
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.partitions.copying import append_copied
from ottla.server.runtime.partitions.log_directories import LogDirectories
from ottla.server.runtime.partitions.log_directory import LogDirectory
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.partitions.partitions import Partitions

_log = logging.getLogger("kafka.server.ReplicaAlterLogDirsThread")
_SLICE_BYTES = 1 << 20
_THROTTLED_S = 0.1


class DirectoryMoves:
    """The moves in progress, at most one for each partition. A new target replaces the old one."""

    def __init__(
        self,
        partitions: Partitions,
        directories: LogDirectories,
        throttle: Throttle,
        clock: Clock,
        tasks: Tasks,
        on_moved: Callable[[Partition], None],
    ) -> None:
        """`on_moved` is called when a partition uses its log in the new directory."""
        self._partitions, self._directories, self._throttle = partitions, directories, throttle
        self._clock, self._tasks = clock, tasks
        self._on_moved = on_moved
        self._running: dict[TopicPartition, asyncio.Task[None]] = {}

    def start(self, partition: Partition, target: LogDirectory) -> None:
        """Move the partition to `target`. If it is there already, only cancel the move in progress."""
        self.cancel(partition.topic_partition)
        if self._directories.directory_of(partition.topic_partition) is not target:
            task = self._running[partition.topic_partition] = self._tasks.start(self._move(partition, target))
            task.add_done_callback(lambda done: self._ended(partition.topic_partition, done))

    def resume(self) -> None:
        """Restart the moves that the last stop interrupted."""
        for directory in self._directories.all():
            for topic_partition in directory.interrupted:
                partition = self._partitions.find(*topic_partition)
                if partition is not None and not partition.is_offline:
                    self.start(partition, directory)

    def close(self) -> None:
        """Cancel all moves. The next start of the broker restarts them."""
        for task in self._running.values():
            task.cancel()

    def cancel(self, topic_partition: TopicPartition) -> None:
        task = self._running.pop(topic_partition, None)
        if task is not None:
            task.cancel()
            self._directories.drop_future(topic_partition)

    def _ended(self, topic_partition: TopicPartition, task: "asyncio.Task[None]") -> None:
        if self._running.get(topic_partition) is task:
            del self._running[topic_partition]

    async def _move(self, partition: Partition, target: LogDirectory) -> None:
        topic_partition = partition.topic_partition
        try:
            future = target.create_future(topic_partition, partition.topic_id, self._clock.now())
            future.truncate_fully_and_start_at(partition.log.log_start_offset, self._clock.now())
            await self._copy(partition, future)
            await _synced(future)
            while self._copy_slice(partition, future):
                pass  # Copy what was appended during the sync. No other task runs from here on.
            if self._is_moot(partition):
                return self._directories.drop_future(topic_partition)
            future.advance_log_start(partition.log.log_start_offset)
            log = self._directories.replace_log(topic_partition, target, self._clock.now())
        except OSError as error:
            return target.fail(f"Error while moving {topic_partition}", error)
        except UNREADABLE as damage:
            _log.error("Partition %s can't be moved to %s: %s", topic_partition, target.path, damage)
            return self._directories.drop_future(topic_partition)
        self._partitions.replace_log(partition, log)
        _log.info("Partition %s has moved to %s", topic_partition, target.path)
        self._on_moved(partition)
        return None

    def _is_moot(self, partition: Partition) -> bool:
        """Return whether the partition was deleted or its directory has failed."""
        return partition.is_offline or self._partitions.find(*partition.topic_partition) is not partition

    async def _copy(self, partition: Partition, future: PartitionLog) -> None:
        while self._copy_slice(partition, future):
            throttled = self._throttle.is_exceeded(self._clock.mono_ms())
            await asyncio.sleep(_THROTTLED_S if throttled else 0)

    def _copy_slice(self, partition: Partition, future: PartitionLog) -> bool:
        """Copy the next part.

        Return whether there was one. Truncate the copy first if the log was truncated.
        """
        if self._is_moot(partition):
            return False
        log, now = partition.log, self._clock.now()
        epoch, end = log.end_offset_for_epoch(LeaderEpoch(future.latest_epoch))
        if future.latest_epoch >= 0 and (epoch < future.latest_epoch or end < future.log_end_offset):
            future.truncate_to(Offset(min(max(end, 0), future.log_end_offset)), now)
        start = Offset(max(future.log_end_offset, log.log_start_offset))
        if start >= log.log_end_offset:
            return False
        found = log.read(start, _SLICE_BYTES, end_offset=log.log_end_offset, min_one_message=True)
        try:
            records = found.file.read(found.position, found.length)
        except OSError as error:
            partition.disk_failed("reading records of", error)
            return False
        append_copied(future, records, partition.replica.epoch, now)
        self._throttle.record(found.length, now.mono_ms)
        return found.length > 0


async def _synced(log: PartitionLog) -> None:
    """Flush the copy in the background, so that replacing the log takes little time."""
    done: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    def on_synced(error: OSError | None) -> None:
        if done.done():
            return
        if error is None:
            done.set_result(None)
        else:
            done.set_exception(error)

    log.sync_later(on_synced)
    await done
