"""Moves replicas between a broker's log directories while they are in use (KIP-113).

Batches are copied in chunks to a directory with a `-future` suffix (`ReplicaAlterLogDirsThread`). The log
isn't compacted during the move, because the copy could otherwise receive an old value but miss the tombstone
that deletes it. Once the copy has caught up, the *switch* starts. Appends continue throughout:

1. The copy is renamed to the partition's name.
2. The copy catches up again, appending the last batches and replacing the log in one event loop iteration.
3. The copy is flushed, and then the old log is deleted.

Truncations and role changes wait until the switch has finished. As a result, after a crash one of the two
logs is always a prefix of the other, and startup keeps the longer log.
"""

import asyncio
import errno
import logging
from collections.abc import Callable, Iterable
from contextlib import suppress
from itertools import islice
from typing import NamedTuple

from ottla.protocol.disk_reserve import writable_bytes
from ottla.protocol.ids import Offset, TopicPartition
from ottla.server.core.log.files.disk_waits import DiskSteps, DiskWait, read_when_cached, wait_for
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.producers.entry import ProducerEntry
from ottla.server.core.log.remote_prefix import RemotePrefix
from ottla.server.core.replication.throttle import Throttle
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.disk_steps import complete, end_of
from ottla.server.runtime.loop.step_queue import StepQueue
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.partitions.follower_effects import UNSOUND, append_copied
from ottla.server.runtime.partitions.log_directories import LogDirectories
from ottla.server.runtime.partitions.log_directory import CaseClash, LogDirectory
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.partitions.partitions import Partitions

_log = logging.getLogger("kafka.server.ReplicaAlterLogDirsThread")
_SLICE_BYTES = 1 << 20
_THROTTLED_S = 0.1
_NO_SPACE = (errno.ENOSPC, errno.EDQUOT)
"""Errors that removing the copy will fix, which means that the target directory can stay online."""


class _Move(NamedTuple):
    partition: Partition
    target: LogDirectory
    task: "asyncio.Task[None]"


class DirectoryMoves:
    """Tracks the moves in progress, at most one per partition. A new target replaces the old one."""

    def __init__(
        self,
        partitions: Partitions,
        directories: LogDirectories,
        throttle: Throttle,
        clock: Clock,
        tasks: Tasks,
        on_moved: Callable[[Partition], None],
    ) -> None:
        """`on_moved` is called once a partition has switched to its log in the new directory."""
        self._partitions = partitions
        self._directories = directories
        self._throttle = throttle
        self._clock = clock
        self._tasks = tasks
        self._on_moved = on_moved
        self._running: dict[TopicPartition, _Move] = {}
        self._copy_steps = StepQueue()
        self._switch_steps = StepQueue()
        """A separate queue for the steps of switches.

        A switch must not queue behind other moves, because role changes wait for the switch to finish.
        """

    def start(self, partition: Partition, target: LogDirectory) -> None:
        """Move the partition to `target`. If it is already there, just cancel any move in progress."""
        if partition.switch is not None:
            partition.switch.then(lambda: self.start(partition, target))
            return

        running = self._running.get(partition.topic_partition)
        if running is not None and (running.partition, running.target) == (partition, target):
            return

        self.cancel(partition.topic_partition)
        if self._directories.directory_of(partition.topic_partition) is not target:
            try:  # do this before responding, because a restart only resumes moves that have a copy
                future = target.create_future(
                    partition.topic_partition, partition.topic_id, self._clock.now()
                )
            except OSError as error:
                self._fail(partition.topic_partition, target, error)
                return
            task = self._tasks.start(self._move(partition, target, future))
            self._running[partition.topic_partition] = _Move(partition, target, task)
            task.add_done_callback(lambda done: self._on_move_done(partition.topic_partition, done))

    def resume(self) -> None:
        """Restart the moves that the last shutdown interrupted."""
        for directory in self._directories.all():
            for topic_partition in directory.interrupted:
                partition = self._partitions.find(*topic_partition)
                if partition is not None and not partition.is_offline:
                    self.start(partition, directory)

    async def close(self) -> None:
        """Finish any switches, and cancel the other moves, which will restart at the next startup."""
        while switch := next((partition.switch for partition in self._partitions if partition.switch), None):
            await end_of(switch)
        for running in self._running.values():
            running.task.cancel()

    def cancel(self, topic_partition: TopicPartition) -> None:
        running = self._running.pop(topic_partition, None)
        if running is not None:
            running.task.cancel()
            self._directories.drop_future(topic_partition)

    def _on_move_done(self, topic_partition: TopicPartition, task: "asyncio.Task[None]") -> None:
        running = self._running.get(topic_partition)
        if running is not None and running.task is task:
            del self._running[topic_partition]

    async def _move(self, partition: Partition, target: LogDirectory, future: PartitionLog) -> None:
        topic_partition = partition.topic_partition
        switch = DiskWait()
        try:
            copy = _Copy(partition, future, self._clock, self._partitions.step_sizes.moved_batches)
            while not copy.is_prefix and not self._is_obsolete(partition, target):
                await self._catch_up(partition, target, copy)
                await complete(copy.flush())
                await complete(target.prepare_for(topic_partition))
                await complete(partition.wait_until_settled())

            if not self._is_obsolete(partition, target):
                target.check_name(topic_partition)
                del self._running[topic_partition]  # a switch is never cancelled
                partition.switch = switch
                await complete(self._switch(partition, target, copy))
        except OSError as error:
            self._fail(topic_partition, target, error)
        except (CaseClash, *UNSOUND) as error:
            _log.error("Partition %s can't be moved to %s: %s", topic_partition, target.path, error)

        self._directories.drop_future(topic_partition)
        partition.switch = None
        switch.finish(None)

    def _switch(self, partition: Partition, target: LogDirectory, copy: "_Copy") -> DiskSteps[None]:
        topic_partition = partition.topic_partition
        source = self._directories.directory_of(topic_partition)
        assert source is not None, "only an existing log is replaced by a copy"

        log = target.futures[topic_partition]
        yield from log.rename(f"{target.path}/{topic_partition}")
        yield from self._copy_backlog(copy)
        if self._is_obsolete(partition, target):
            return

        log.update_config(partition.log.config)
        log.advance_log_start(partition.log.log_start_offset)
        target.promote_future(topic_partition, partition.topic_id)
        if (cleaned := source.cleaned_offset(topic_partition)) is not None:
            target.set_cleaned_offset(topic_partition, cleaned)
        old = source.forget(topic_partition)
        self._partitions.replace_log(partition, log)

        try:
            yield from wait_for(target.checkpoint_log_starts)
            yield from copy.flush()
        except OSError:
            self._on_moved(partition)  # tell the controller that the replica is now in the failed target
            raise

        source.delete_files(old, self._clock.now())
        with suppress(OSError):  # the source reports any failure itself
            yield from old.changes.finished()
        # Tell the controller last, because if startup finds two identical logs, it deletes the one that the
        # controller knows about.
        self._on_moved(partition)
        _log.info("Partition %s has moved to %s", topic_partition, target.path)

    def _copy_backlog(self, copy: "_Copy") -> DiskSteps[None]:
        """Copy the batches that were appended while the copy was being flushed and renamed.

        There is no pause after the last batch.
        """
        lag_at_pause = copy.lag
        while (yield from copy.extend()):
            # Only pause when the lag has shrunk. Otherwise, the producers could keep the switch from ever
            # finishing.
            if 0 < copy.lag < lag_at_pause:
                lag_at_pause = copy.lag
                yield self._switch_steps.pause()

    def _fail(self, topic_partition: TopicPartition, target: LogDirectory, error: OSError) -> None:
        if error.errno in _NO_SPACE and topic_partition not in target:
            _log.error("Partition %s can't be moved to %s: %s", topic_partition, target.path, error.strerror)
        else:
            target.fail(f"Error while moving {topic_partition}", error)
        self._directories.drop_future(topic_partition)

    def _is_obsolete(self, partition: Partition, target: LogDirectory) -> bool:
        """Return whether the partition has been deleted, or either directory has failed."""
        is_deleted = self._partitions.find(*partition.topic_partition) is not partition
        return is_deleted or partition.is_offline or target.offline

    async def _catch_up(self, partition: Partition, target: LogDirectory, copy: "_Copy") -> None:
        while True:
            await end_of(self._copy_steps.pause())
            if self._is_obsolete(partition, target):
                return

            if self._throttle.is_exceeded(self._clock.mono_ms()):
                await asyncio.sleep(_THROTTLED_S)
                continue

            _check_space(target, copy.remaining_bytes)
            size = await complete(copy.extend())
            self._throttle.record(size, self._clock.mono_ms())
            # A busy log grows during every pause, so don't wait for a step that has nothing to copy.
            if not size or not (copy.lag or self._throttle.is_exceeded(self._clock.mono_ms())):
                return


def _check_space(target: LogDirectory, remaining_bytes: int) -> None:
    """Raise OSError if the copy would fill the volume, which would make the volume's other logs fail."""
    usable = writable_bytes(*target.usage())
    needed = remaining_bytes + _SLICE_BYTES
    if usable < needed:
        raise OSError(errno.ENOSPC, f"It needs {needed} more bytes, but only {usable} are free")


class _Copy:
    """Copies a log in chunks. `future` stays a prefix of the log, even if the log changes meanwhile."""

    def __init__(
        self, partition: Partition, future: PartitionLog, clock: Clock, batches_per_step: int
    ) -> None:
        self._partition = partition
        self._future = future
        self._clock = clock
        self._batches_per_step = batches_per_step
        self._truncations = -1
        """The log's truncation count when the copy started."""

    @property
    def remaining_bytes(self) -> int:
        return self._partition.log.size - self._future.size

    @property
    def lag(self) -> int:
        """How many offsets the copy is behind the log."""
        return self._partition.log.log_end_offset - self._future.log_end_offset

    @property
    def is_prefix(self) -> bool:
        """Whether the copy has started and the log hasn't been truncated since."""
        return self._truncations == self._partition.log.truncations

    def flush(self) -> DiskSteps[None]:
        """Wait until the copy is on disk. Raises OSError."""
        yield from self._future.changes.finished()
        yield from wait_for(self._future.sync_later)

    def extend(self) -> DiskSteps[int]:
        """Copy the next chunk, and return its size. Raises OSError or any error in `UNSOUND`.

        The copy starts over if the log has been truncated, or if the next records have been deleted.
        """
        partition = self._partition
        log = partition.log
        while True:
            try:
                records = yield from read_when_cached(log.cache_only, self._read_next)
            except OSError as error:
                partition.disk_failed("reading records of", error)
                return 0
            self._future.update_config(log.config)
            if records is not None:
                break
            self._truncations = log.truncations
            yield from self._restart(log)

        epoch = partition.replica.epoch
        yield from append_copied(
            self._future,
            records,
            epoch,
            self._clock.now(),
            restart_at=self._restart_at,
            advance_start=self._future.advance_log_start,
        )
        self._future.on_high_watermark(partition.high_watermark)
        return len(records)

    def _read_next(self) -> bytes | None:
        """Return the next batches, or None if the copy has to start over."""
        log = self._partition.log
        start = self._future.log_end_offset
        if log.is_deleted or self._partition.is_offline:
            return b""
        if not self.is_prefix or start < log.local_start_offset:
            return None

        found = log.read(start, _SLICE_BYTES, end_offset=log.log_end_offset, min_one_message=True)
        batches = found.segment.batches_from(found.position, found.position + found.length)
        first_omitted = next(islice(batches, self._batches_per_step, None), None)
        if first_omitted is None:
            return found.read()
        return found.file.read(found.position, first_omitted.position - found.position)

    def _restart(self, log: PartitionLog) -> DiskSteps[None]:
        """Empty the copy, and restart it at the first local record in `log`."""

        def remote_prefix() -> RemotePrefix | None:
            has_prefix = log.log_start_offset < log.local_start_offset and not log.is_deleted
            if not has_prefix or log.changes.is_truncating:  # after a truncation, the caller restarts again
                return None
            return log.prefix_before(log.local_start_offset)

        if log.changes.is_truncating:  # the producer snapshot may not have been written yet
            with suppress(OSError):  # the log reports any failure itself
                yield from log.changes.finished()

        if (prefix := (yield from read_when_cached(log.cache_only, remote_prefix))) is None:
            yield from self._restart_at(log.log_start_offset, log.producers())
        else:
            self._future.restart_after(prefix, self._clock.now())
            yield from self._future.changes.finished()

    def _restart_at(self, offset: Offset, producers: Iterable[ProducerEntry]) -> DiskSteps[None]:
        earlier = yield from self._future.prepare_restart(offset, producers)
        self._future.truncate_fully_and_start_at(offset, self._clock.now(), earlier)
        yield from self._future.changes.finished()
