"""Manages the partitions and checkpoint files in one log directory (`LogManager`).

At startup, the node opens every log, recovering it if there was a crash. While running, it checkpoints the
recovery points, log start offsets and high watermarks. The last step of a clean shutdown is to write
`.kafka_cleanshutdown`.
"""

import asyncio
import logging
from collections.abc import Callable, Container, Generator, Iterable, Iterator
from functools import partial
from itertools import takewhile

from ottla.host.ports import Disk, Done, Entropy
from ottla.protocol.ids import Offset, TopicPartition
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.uuid import ZERO, Uuid
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.files.checkpoint_file import CheckpointDamaged
from ottla.server.core.log.files.checkpoints import (
    CLEANED_OFFSETS,
    HIGH_WATERMARKS,
    LOG_STARTS,
    PARTITION_METADATA,
    RECOVERY_POINTS,
    delete_clean_shutdown,
    partition_metadata,
    read_clean_shutdown,
    read_offsets,
    read_partition_metadata,
    write_clean_shutdown,
)
from ottla.server.core.log.files.directory_names import (
    DELETE,
    FUTURE,
    STRAY,
    marked_directory_name,
    parse_directory_name,
)
from ottla.server.core.log.files.disk_waits import DiskSteps
from ottla.server.core.log.loading.loading import (
    LoadingStep,
    RebuiltEpochs,
    RebuiltIndexes,
    RecoveringSegment,
    TruncatedSegment,
    open_log,
)
from ottla.server.core.log.loading.transaction_indexes import DamagedTransactionIndex
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.loop.disk_steps import complete
from ottla.server.runtime.partitions.closing import close_logs
from ottla.server.runtime.partitions.offset_file import OffsetFile

_log = logging.getLogger("kafka.log.LogManager")
_CONSEQUENCES = {
    RECOVERY_POINTS: "resetting the recovery checkpoint to 0",
    LOG_STARTS: "resetting to the base offset of the first segment",
    HIGH_WATERMARKS: "resetting the high watermarks to the start of each log",
    CLEANED_OFFSETS: "compacting each log from the start",
}
"""What the node does if it can't read a checkpoint file."""
_NOT_REBUILT = (
    "and can't be rebuilt because the log is corrupt too. Until you repair this replica, read_committed "
    "consumers that need the index get CORRUPT_MESSAGE"
)


class CaseClash(Exception):
    """A partition's directory is already used by a topic whose name differs only in case."""


class LogDirectory:
    """The partitions in one log directory."""

    def __init__(
        self,
        disk: Disk,
        entropy: Entropy,
        path: str,
        directory_id: Uuid,
        config_of: Callable[[str], LogConfig],
        on_failure: "Callable[[LogDirectory, str, OSError], None]",
    ) -> None:
        """`config_of` looks up a topic's configuration.

        If a disk operation that isn't specific to one partition fails, `on_failure` is called with a
        description of that operation.
        """
        self._disk = disk
        self._entropy = entropy
        self._on_failure = on_failure
        self.path = path
        self.directory_id = directory_id
        self._config_of = config_of

        self._logs: dict[TopicPartition, PartitionLog] = {}
        self._topic_ids: dict[TopicPartition, Uuid | None] = {}
        self._deleted: dict[str, PartitionLog] = {}
        """Deleted logs whose directories haven't been renamed yet, keyed by path."""
        self.futures: dict[TopicPartition, PartitionLog] = {}
        """Future logs, which are copies of logs that are being moved here from other directories."""
        self.interrupted: list[TopicPartition] = []
        """Partitions that were being moved to this directory when the node stopped."""
        self.shortened: dict[TopicPartition, int] = {}
        """The logs that ended before their checkpointed recovery point when they were loaded.

        Each partition maps to that recovery point.
        """
        self.missing: set[TopicPartition] = set()
        """Partitions that had records according to the checkpoint, but whose directory was missing at
        startup."""
        self.damaged_transaction_indexes = 0
        """The number of transaction indexes that were damaged or lost at startup."""

        self._high_watermarks: dict[TopicPartition, int] = {}
        self._has_new_high_watermarks = False
        self._cleaned_offsets: dict[TopicPartition, int] = {}
        self._files = {
            name: OffsetFile(
                disk, f"{path}/{name}", partial(self.fail, f"Error while writing to checkpoint file {name}")
            )
            for name in (RECOVERY_POINTS, LOG_STARTS, HIGH_WATERMARKS, CLEANED_OFFSETS)
        }

        self.offline = directory_id == ZERO
        """Whether a disk operation has failed, after which the directory is no longer used."""
        self.previous_broker_epoch: int | None = None
        """The broker epoch at the last clean shutdown, or None after a crash."""
        self._measuring: asyncio.Future[tuple[int, int] | None] | None = None
        self.found = 0
        """The number of logs that were found at startup and have to be loaded."""

    def __contains__(self, name: object) -> bool:
        return name in self._logs

    def __len__(self) -> int:
        return len(self._logs)

    def read_last_shutdown(self) -> None:
        """Read the last clean shutdown's broker epoch, for use in registration. Raises OSError."""
        if not self.offline:
            _, self.previous_broker_epoch = read_clean_shutdown(self._disk, self.path)

    def load(self, now: Now) -> Generator[None, None, None]:
        """Open all logs in short steps. Raises CheckpointDamaged, OSError."""
        clean, _ = delete_clean_shutdown(self._disk, self.path)
        recovery_points = self._read_checkpoint(RECOVERY_POINTS)
        starts = self._read_checkpoint(LOG_STARTS)
        self._cleaned_offsets = self._read_checkpoint(CLEANED_OFFSETS)
        high_watermarks = self._read_checkpoint(HIGH_WATERMARKS)

        partitions = yield from self._find_partitions()
        self._high_watermarks = {
            partition: high_watermarks[partition] for partition in partitions if partition in high_watermarks
        }
        self.found = len(partitions)
        self.missing = {partition for partition, offset in recovery_points.items() if offset} - {*partitions}

        for partition in partitions:
            partition_dir = f"{self.path}/{partition}"
            loading = open_log(
                self._disk,
                partition_dir,
                partition,
                self._config_of(partition.topic),
                entropy=self._entropy,
                now=now,
                clean=clean,
                log_start_offset=starts.get(partition, 0),
                recovery_point=recovery_points.get(partition, 0),
                high_watermark=high_watermarks.get(partition, 0),
            )
            self._logs[partition] = yield from _log_steps(partition, loading, self._count_damage)

            self._logs[partition].use_workers()
            self._topic_ids[partition] = self._read_topic_id(self._logs[partition])
            if self._logs[partition].log_end_offset < recovery_points.get(partition, 0):
                self.shortened[partition] = recovery_points[partition]
            yield  # a log that needs no recovery never yields by itself

    def _count_damage(self) -> None:
        self.damaged_transaction_indexes += 1

    def _read_topic_id(self, log: PartitionLog) -> Uuid | None:
        """Read a log's topic id, or return None if creating the log was interrupted.

        In that case, a failing disk may have written only part of the id.
        """
        try:
            return read_partition_metadata(self._disk, log.directory)
        except CheckpointDamaged:
            if log.log_end_offset:
                raise
            return None

    def _read_checkpoint(self, name: str) -> dict[TopicPartition, int]:
        """Return the offsets in a checkpoint file.

        A corrupt file is treated as empty, because logs can be opened without a checkpoint.
        """
        try:
            offsets = read_offsets(self._disk, f"{self.path}/{name}")
        except CheckpointDamaged as damage:
            _log.warning(
                "Error occurred while reading %s file of directory %s, %s: %s",
                name,
                self.path,
                _CONSEQUENCES[name],
                damage,
            )
            return {}
        if offsets:
            self._files[name].found(offsets)
        return offsets

    def create(self, partition: TopicPartition, topic_id: bytes, now: Now) -> PartitionLog:
        """Create a new partition's log. Call `prepare_for` first. Raises CaseClash, OSError."""
        self.check_name(partition)
        partition_dir = f"{self.path}/{partition}"
        log = self._new_log(partition_dir, partition, now)
        self._write_topic_id(log, topic_id)
        self._logs[partition] = log
        self._topic_ids[partition] = Uuid(topic_id)
        return log

    def prepare_for(self, partition: TopicPartition) -> DiskSteps[None]:
        """Wait until a deleted log for `partition` has been renamed and removed from the checkpoints.

        Raises OSError.
        """
        deleted = self._deleted.get(f"{self.path}/{partition}")
        if deleted is None and (other := self._clashing_name(partition)) is not None:
            deleted = self._deleted.get(f"{self.path}/{other}")
        if deleted is not None:
            yield from deleted.changes.finished()
        for file in self._files.values():
            yield from file.forget_deleted(partition, self._logs)

    def check_name(self, partition: TopicPartition) -> None:
        """Raise CaseClash if another topic already uses the partition's directory. May raise OSError."""
        if (other := self._clashing_name(partition)) is not None:
            raise CaseClash(
                f"The topics {partition.topic} and {other.rpartition('-')[0]} differ only in case, and "
                f"{self.path} is on a case-insensitive file system. Check which topic holds your data, and "
                "keep only one of them."
            )

    def _clashing_name(self, partition: TopicPartition) -> str | None:
        """Return the name of a directory that differs from the partition's only in case, or None.

        A directory only counts if the partition's path resolves to it.
        """
        name = str(partition)
        if not self._disk.is_dir(f"{self.path}/{name}"):
            return None

        listed = self._disk.list(self.path)
        if name in listed:
            return None
        return next((other for other in listed if other.lower() == name.lower()), None)

    def create_future(self, partition: TopicPartition, topic_id: bytes, now: Now) -> PartitionLog:
        """Create an empty future log for a partition that is moving here.

        Future logs aren't loaded at startup.
        """
        partition_dir = f"{self.path}/{marked_directory_name(partition, self._entropy.uuid().hex(), FUTURE)}"
        try:
            log = self.futures[partition] = self._new_log(partition_dir, partition, now)
        except OSError:
            self._disk.remove_later([partition_dir])  # or the next startup would resume the move
            raise

        content = partition_metadata(topic_id)
        log.changes.add(partial(self._disk.replace_later, f"{partition_dir}/{PARTITION_METADATA}", content))
        return log

    def _new_log(self, partition_dir: str, partition: TopicPartition, now: Now) -> PartitionLog:
        log = PartitionLog.create(
            self._disk,
            partition_dir,
            partition,
            self._config_of(partition.topic),
            entropy=self._entropy,
            now=now,
        )
        log.use_workers()
        return log

    def drop_future(self, partition: TopicPartition, now: Now) -> None:
        """Delete a partition's future log, which is no longer needed."""
        future = self.futures.pop(partition, None)
        if future is None or self.offline:
            return
        if future.directory.endswith(FUTURE):  # skip the rename, which could fail on a full volume
            future.changes.then(lambda _: self._disk.remove_later([future.directory]))
        else:
            self.delete_files(future, now)

    def promote_future(self, partition: TopicPartition, topic_id: bytes) -> None:
        """Make a complete future log the partition's current log.

        The future log must already have its final name.
        """
        self._logs[partition] = self.futures.pop(partition)
        self._topic_ids[partition] = Uuid(topic_id)

    def _write_topic_id(self, log: PartitionLog, topic_id: bytes) -> None:
        """Write `partition.metadata` before any records, because startup doesn't keep logs without it.

        The file is written twice. A plain write survives the process being killed, and an atomic replacement
        also survives a power failure. The replacement completes before the log's first flush, because that
        flush starts by replacing the leader epoch file, and files in one directory are replaced in order.
        """
        content = partition_metadata(topic_id)
        file = self._disk.open(f"{log.directory}/{PARTITION_METADATA}")
        file.write(0, content)
        file.close()
        self._disk.replace_later(file.path, content, partial(self._topic_id_written, log))

    def _topic_id_written(self, log: PartitionLog, error: OSError | None) -> None:
        """Fail the log if its topic id couldn't be written to disk."""
        if error is not None and self._logs.get(log.partition) is log:
            log.fail(error)

    def loaded_log(self, partition: TopicPartition) -> tuple[PartitionLog, Offset]:
        """Return a loaded log and its checkpointed high watermark."""
        log = self._logs[partition]
        high_watermark = min(self._high_watermarks.get(partition, 0), log.log_end_offset)
        return log, Offset(max(high_watermark, log.local_start_offset))

    def topic_id(self, partition: TopicPartition) -> Uuid | None:
        """Return a partition's topic id, or None if it is unknown."""
        return self._topic_ids[partition]

    def sizes(self, only: Container[tuple[str, int]] | None = None) -> dict[TopicPartition, int]:
        """Return each partition's size in bytes, restricted to the partitions in `only` if given."""
        partitions = sorted(partition for partition in self._logs if only is None or partition in only)
        return {partition: self._logs[partition].size for partition in partitions}

    def usage(self) -> tuple[int, int]:
        """Return the volume's total and usable bytes."""
        return self._disk.usage(self.path)

    def measure(self) -> asyncio.Future[tuple[int, int] | None]:
        """Call `usage` in a worker thread. The result is None if the directory has failed.

        Concurrent calls share one measurement, so a hung disk only ties up one thread.
        """

        def read() -> tuple[int, int] | None:
            try:
                return None if self.offline else self.usage()
            except OSError:
                return None

        if self._measuring is None or self._measuring.done():
            self._measuring = asyncio.get_running_loop().run_in_executor(None, read)
        return asyncio.shield(self._measuring)

    def partitions(self) -> list[TopicPartition]:
        return sorted(self._logs)

    def delete(self, partition: TopicPartition, now: Now) -> None:
        """Delete a partition's log."""
        self.delete_files(self.forget(partition), now)

    def delete_files(self, log: PartitionLog, now: Now) -> None:
        """Rename an unused log's directory and then remove it, both in the background."""
        path = log.directory
        renamed = log.rename_for_deletion(now)
        self._deleted[path] = log

        def on_renamed(error: OSError | None) -> None:
            del self._deleted[path]
            if error is not None:
                self.fail(f"Error while renaming dir for {log.partition}", error)
                return
            _log.info(
                "Log for partition %s is renamed to %s and is scheduled for deletion", log.partition, renamed
            )
            self._disk.remove_later([renamed])

        log.changes.then(on_renamed)

    def mark_stray(self, partition: TopicPartition, now: Now) -> None:
        """Rename the directory of a partition that isn't assigned to this broker, keeping its files.

        Only the operator knows whether the files are still needed.
        """
        log = self.forget(partition)
        log.close(now)
        partition_dir = f"{self.path}/{marked_directory_name(partition, self._entropy.uuid().hex(), STRAY)}"
        self._disk.rename(log.directory, partition_dir)
        _log.warning("Log in %s marked stray and renamed to %s", log.directory, partition_dir)

    def forget(self, partition: TopicPartition) -> PartitionLog:
        """Stop using a partition's log, and return it. Its files are left in place."""
        self._topic_ids.pop(partition)
        self.shortened.pop(partition, None)
        self._high_watermarks.pop(partition, None)
        self._has_new_high_watermarks = True
        self._cleaned_offsets.pop(partition, None)
        return self._logs.pop(partition)

    def cleaned_offset(self, partition: TopicPartition) -> int | None:
        """Return the checkpointed offset up to which the partition has been compacted."""
        return self._cleaned_offsets.get(partition)

    def set_cleaned_offset(self, partition: TopicPartition, offset: int) -> None:
        self._cleaned_offsets[partition] = offset
        self._files[CLEANED_OFFSETS].write_later(dict(self._cleaned_offsets))

    def update_high_watermarks(self, offsets: Iterable[tuple[PartitionLog, int]]) -> None:
        """Set the high watermarks for the next checkpoint, ignoring logs in other directories."""
        logs = self._logs
        high_watermarks = self._high_watermarks
        for log, offset in offsets:
            if high_watermarks.get(log.partition) != offset and logs.get(log.partition) is log:
                high_watermarks[log.partition] = offset
                self._has_new_high_watermarks = True

    def checkpoint_high_watermarks(self) -> None:
        """Write the high watermarks if they have changed."""
        if self._has_new_high_watermarks and not self.offline:
            self._has_new_high_watermarks = False
            self._files[HIGH_WATERMARKS].write_later(self._high_watermarks.copy())

    def checkpoint_steps(self) -> Iterator[None]:
        """Checkpoint the recovery points and log start offsets if they have changed, one per step."""
        for name, offsets in ((RECOVERY_POINTS, self._recovery_points), (LOG_STARTS, self._starts)):
            if not self.offline:
                self._files[name].write_later(offsets())
                yield

    def checkpoint_log_start(self, partition: TopicPartition, done: Callable[[], None]) -> None:
        """Checkpoint a log's start offset in the background, and call `done` if the write succeeds."""
        self._files[LOG_STARTS].update(partition, self._logs[partition].start_to_checkpoint, done)

    def checkpoint_log_starts(self, done: Done) -> None:
        """Write the start offsets of all logs in the background, then call `done`."""
        self._files[LOG_STARTS].write_later(self._starts(), done)

    def checkpoint_recovery_points(self, done: Done) -> None:
        """Write the recovery points in the background, then call `done`."""
        self._files[RECOVERY_POINTS].write_later(self._recovery_points(), done)

    def prepare_truncation(self, partition: TopicPartition, offset: Offset) -> None:
        """Lower a log's checkpoints to `offset`, ahead of the file changes of a truncation.

        After a crash, a higher start would hide the records that replace the old ones, and a higher recovery
        point would make the shorter log look like a loss.
        """
        # The recovery point stays below `offset`, because the next segment may start there.
        for name, limit in ((LOG_STARTS, offset), (RECOVERY_POINTS, max(offset - 1, 0))):
            if self._files[name].may_exceed(partition, limit):
                self._logs[partition].changes.add(partial(self._files[name].lower, partition, limit))

    def lower_checkpoints(self, partition: TopicPartition) -> None:
        """Lower a log's checkpointed recovery point and cleaned offset after it has been truncated.

        Otherwise, the next records to be appended would be treated as already flushed and compacted.
        """
        log = self._logs[partition]
        if self._files[RECOVERY_POINTS].may_exceed(partition, log.checkpoint_max):
            with log.changes.truncation():
                log.changes.add(self.checkpoint_recovery_points)
        if self._cleaned_offsets.get(partition, 0) > log.segments.active.base_offset:
            self.set_cleaned_offset(partition, log.segments.active.base_offset)

    async def close(self, broker_epoch: int, high_watermarks: dict[TopicPartition, int]) -> None:
        """Close all logs and record a clean shutdown, unless the disk has failed. Raises OSError."""
        for partition, high_watermark in self._in_this_directory(high_watermarks).items():
            self._logs[partition].on_high_watermark(Offset(high_watermark))

        await close_logs(takewhile(lambda _: not self.offline, self._logs.values()))
        if self.offline:
            return

        for deleted in list(self._deleted.values()):
            await complete(deleted.changes.finished())

        self._files[RECOVERY_POINTS].write_now(self._recovery_points())
        self._files[LOG_STARTS].write_now(self._starts())
        self._files[HIGH_WATERMARKS].write_now(self._in_this_directory(high_watermarks))
        write_clean_shutdown(self._disk, self.path, broker_epoch)

    def _in_this_directory(self, offsets: dict[TopicPartition, int]) -> dict[TopicPartition, int]:
        return {partition: offset for partition, offset in offsets.items() if partition in self._logs}

    def _recovery_points(self) -> dict[TopicPartition, int]:
        return {partition: log.recovery_point_to_checkpoint for partition, log in self._logs.items()}

    def _starts(self) -> dict[TopicPartition, int]:
        """Return the start offsets of tiered logs, and of logs that start inside their first segment."""
        return {
            partition: int(log.start_to_checkpoint)
            for partition, log in self._logs.items()
            if log.config.remote_storage_enable
            or log.start_to_checkpoint > (0 if log.changes.is_busy else log.segments.first.base_offset)
        }

    def fail(self, what: str, error: OSError) -> None:
        """Report that a disk operation failed. `what` describes the operation."""
        self._on_failure(self, what, error)

    def _find_partitions(self) -> Generator[None, None, list[TopicPartition]]:
        """Return the partitions that have a directory, and resume any interrupted deletions."""
        partitions = []
        for name in self._disk.list(self.path):
            parsed = parse_directory_name(name)
            if parsed is None or parsed.partition.topic == METADATA_TOPIC:
                continue
            if parsed.suffix == DELETE:
                self._disk.remove_later([f"{self.path}/{name}"])
            elif parsed.suffix == FUTURE:
                self._disk.remove_later([f"{self.path}/{name}"])
                self.interrupted.append(parsed.partition)
            elif not parsed.suffix and self._disk.is_dir(f"{self.path}/{name}"):
                partitions.append(parsed.partition)
            yield
        return partitions


def _log_steps(
    partition: TopicPartition,
    loading: Generator[LoadingStep | None, None, PartitionLog],
    on_damaged_index: Callable[[], None],
) -> Generator[None, None, PartitionLog]:
    """Run the steps that open a log, and report what they find using Kafka's messages."""
    while True:
        try:
            step = next(loading)
        except StopIteration as done:
            log: PartitionLog = done.value
            return log

        match step:
            case RecoveringSegment(base_offset, remaining):
                _log.info(
                    "[LogLoader partition=%s] Recovering unflushed segment %d. %d remaining.",
                    partition,
                    base_offset,
                    remaining,
                )
            case TruncatedSegment(base_offset, _, end_offset):
                _log.warning(
                    "[LogLoader partition=%s] Corruption found in segment %d, truncating to offset %d",
                    partition,
                    base_offset,
                    end_offset,
                )
            case RebuiltIndexes(base_offset):
                _log.warning(
                    "[LogLoader partition=%s] Found a missing or corrupted index file of segment %d,"
                    " recovering segment and rebuilding index files...",
                    partition,
                    base_offset,
                )
            case DamagedTransactionIndex(base_offset, is_rebuilt):
                on_damaged_index()
                _log.log(
                    logging.WARNING if is_rebuilt else logging.ERROR,
                    "[LogLoader partition=%s] The transaction index of segment %d was damaged or lost, %s. "
                    "Check the disk.",
                    partition,
                    base_offset,
                    "and has been rebuilt from the log" if is_rebuilt else _NOT_REBUILT,
                )
            case RebuiltEpochs(damage):
                _log.warning(
                    "[LogLoader partition=%s] Reading leader epochs from the log: %s", partition, damage
                )
            case _:
                pass
        yield
