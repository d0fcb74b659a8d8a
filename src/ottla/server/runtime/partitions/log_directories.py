"""All log directories of a broker."""

import asyncio
import logging
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import combinations

from ottla.protocol.ids import Offset, TopicPartition
from ottla.protocol.uuid import Uuid
from ottla.server.core.log.disk_waits import DiskSteps, wait_for
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.partitions.log_directory import LogDirectory

_log = logging.getLogger("kafka.log.LogManager")
_SLICE_MS = 20
_PROGRESS_LOG_INTERVAL_MS = 2_000
"""How often the progress of loading logs is logged."""


class LogDirectories:
    """The directories in `log.dirs`. A new partition goes to the directory with the fewest partitions."""

    def __init__(self, directories: Sequence[LogDirectory], clock: Clock) -> None:
        self._directories = directories
        self._clock = clock
        self._preferred: dict[TopicPartition, LogDirectory] = {}
        self.incomplete: set[TopicPartition] = set()
        """Partitions whose logs were shortened or missing at the start."""

    async def load(self, keep: Callable[[TopicPartition, Uuid | None], bool]) -> None:
        """Open all logs, and recover them after a crash. Logs that `keep` refuses are marked as stray."""
        began_ms = self._clock.mono_ms()
        for directory in self._directories:
            if directory.offline:
                _log.error(
                    "Log directory %s could not be read. The broker continues without it.", directory.path
                )
                continue
            try:
                await self._run_in_slices(self._load_one(directory, keep))
            except OSError as error:
                directory.fail("Error while loading logs", error)
        count = sum(map(len, self._directories))
        if count:
            _log.info("Loaded %d logs in %dms", count, self._clock.mono_ms() - began_ms)

    async def _run_in_slices(self, steps: Iterator[None]) -> None:
        """Run all steps, with pauses in which the node sends heartbeats and takes part in the quorum."""
        paused_ms = self._clock.mono_ms()
        for _ in steps:
            if self._clock.mono_ms() - paused_ms >= _SLICE_MS:
                await asyncio.sleep(0)
                paused_ms = self._clock.mono_ms()

    def _load_one(
        self, directory: LogDirectory, keep: Callable[[TopicPartition, Uuid | None], bool]
    ) -> Iterator[None]:
        last_logged_ms = self._clock.mono_ms()
        for _ in directory.load(self._clock.now()):
            yield
            if self._clock.mono_ms() - last_logged_ms >= _PROGRESS_LOG_INTERVAL_MS:
                last_logged_ms = self._clock.mono_ms()
                _log.warning(
                    "Still loading logs in %s: %d of %d are open",
                    directory.path,
                    len(directory),
                    directory.found,
                )
        for partition in directory.partitions():
            if not keep(partition, directory.topic_id(partition)):
                directory.mark_stray(partition, self._clock.now())
            yield

    def finish_moves(self, reported_directory: Callable[[TopicPartition], Uuid | None]) -> None:
        """Delete the old log of each partition that an interrupted move has left in two directories.

        The old log is the one that lacks records. If both are equal, it is the one in the directory that the
        metadata names, which `reported_directory` returns. If that log stays, the move starts again.
        """

        def recency(partition: TopicPartition, directory: LogDirectory) -> tuple[int, int, bool]:
            log, _ = directory.loaded_log(partition)
            is_reported = directory.directory_id == reported_directory(partition)
            return *_progress(log), not is_reported

        for first, second in combinations(self._directories, 2):
            for partition in first.partitions():
                if partition in second:
                    _log.warning(
                        "%s is in two directories, because a move was interrupted. Deleting one copy.",
                        partition,
                    )
                    old, new = sorted((first, second), key=partial(recency, partition))
                    self._delete_copy(partition, old, new)
                    if new.directory_id == reported_directory(partition):
                        old.interrupted.append(partition)

    def _delete_copy(self, partition: TopicPartition, old: LogDirectory, new: LogDirectory) -> None:
        deleted, _ = old.loaded_log(partition)
        kept, _ = new.loaded_log(partition)
        kept.advance_log_start(min(deleted.log_start_offset, kept.log_end_offset))
        if not old.offline:
            old.delete(partition, self._clock.now())

    def find_incomplete(self) -> None:
        """Find the logs that have lost flushed records. Call this after `finish_moves`.

        A missing log is no error: its topic may be deleted, or an operator may have removed it.
        """
        for directory in self._directories:
            self.incomplete.update(
                partition for partition in directory.missing if self.directory_of(partition) is None
            )
            for partition, recovery_point in directory.shortened.items():
                self.incomplete.add(partition)
                log, _ = directory.loaded_log(partition)
                _log.error(
                    "The log in %s is shortened: it ends at offset %d, but was on disk up to offset %d. "
                    "Check the disk.",
                    log.directory,
                    log.log_end_offset,
                    recovery_point,
                )

    def prepare_for(self, partition: TopicPartition) -> DiskSteps[None]:
        """Pause until a new log of `partition` can't be confused with a deleted one after a crash."""
        for directory in self._directories:
            if not directory.offline and partition not in directory:
                with suppress(OSError):  # the directory itself reports a failure
                    yield from directory.prepare_for(partition)

    def open_log(
        self, partition: TopicPartition, topic_id: bytes, now: Now, *, is_new: bool
    ) -> tuple[PartitionLog, Offset] | None:
        """Return the log of a partition and its checkpointed high watermark. Create it if there is none.

        Return None if a failed directory may contain the log, or if all directories have failed.
        Raises CaseClash.
        """
        for directory in self._directories:
            if partition in directory:
                return None if directory.offline else directory.loaded_log(partition)
        preferred = self._preferred.pop(partition, None)
        online = sorted(
            (candidate for candidate in self._directories if not candidate.offline),
            key=lambda candidate: (candidate is not preferred, len(candidate)),
        )
        if not is_new and len(online) < len(self._directories):
            return None
        for directory in online:
            try:
                return directory.create(partition, topic_id, now), Offset(0)
            except OSError as error:
                directory.fail(f"Error while creating log for {partition}", error)
        return None

    def delete_log(self, partition: TopicPartition, now: Now) -> None:
        """Delete the log of a partition. If its directory has failed, a later start deletes it."""
        directory = self.directory_of(partition)
        if directory is not None and not directory.offline:
            directory.delete(partition, now)

    def is_moving(self, partition: TopicPartition) -> bool:
        """Return whether the log is being copied to another directory."""
        return any(partition in directory.futures for directory in self._directories)

    def drop_future(self, partition: TopicPartition) -> None:
        """Delete the copy of a log that is no longer needed."""
        for directory in self._directories:
            directory.drop_future(partition, self._clock.now())

    def find(self, path: str) -> LogDirectory | None:
        return next((directory for directory in self._directories if directory.path == path), None)

    def prefer(self, partition: TopicPartition, directory: LogDirectory) -> None:
        """Remember in which directory to create a partition if it is assigned to this broker later."""
        self._preferred[partition] = directory

    def directory_of(self, partition: TopicPartition) -> LogDirectory | None:
        return next((directory for directory in self._directories if partition in directory), None)

    def checkpoint_recovery_point(self, partition: TopicPartition) -> DiskSteps[None]:
        """Write the recovery points of the partition's directory. Raises OSError."""
        for directory in self._directories:
            if partition in directory:
                yield from wait_for(directory.checkpoint_recovery_points)

    def cleaned_offset(self, partition: TopicPartition) -> int | None:
        """Return the offset up to which the partition is compacted, according to the checkpoint."""
        return next(
            (
                directory.cleaned_offset(partition)
                for directory in self._directories
                if partition in directory
            ),
            None,
        )

    def set_cleaned_offset(self, partition: TopicPartition, offset: int) -> None:
        for directory in self._directories:
            if partition in directory:
                directory.set_cleaned_offset(partition, offset)

    def all(self) -> Sequence[LogDirectory]:
        return self._directories

    def set_producer_expiration(self, expiration_ms: int) -> None:
        for directory in self._directories:
            directory.set_producer_expiration(expiration_ms)

    def checkpoint_steps(self) -> Iterator[None]:
        for directory in self._directories:
            yield from directory.checkpoint_steps()

    def read_last_shutdown(self) -> None:
        for directory in self._directories:
            try:
                directory.read_last_shutdown()
            except OSError as error:
                directory.fail("Error while reading how the last stop was", error)

    def previous_broker_epoch(self) -> int:
        """Return the broker epoch of the last clean shutdown, or -1 if a directory was not closed cleanly."""
        epochs = {directory.previous_broker_epoch for directory in self._directories}
        epoch = epochs.pop() if len(epochs) == 1 else None
        return -1 if epoch is None else epoch

    async def close(self, broker_epoch: int, high_watermarks: dict[TopicPartition, int]) -> None:
        """Close all directories. A directory that fails to close is recovered at the next startup."""
        for directory in self._directories:
            try:
                await directory.close(broker_epoch, high_watermarks)
            except OSError as error:
                directory.fail("Error while closing logs", error)


def _progress(log: PartitionLog) -> tuple[int, int]:
    """Return the last leader epoch and the end offset of the part of a log that has no gap."""
    end = log.log_end_offset if log.first_gap is None else log.first_gap
    return max((epoch for epoch, start in log.epochs.entries() if start < end), default=-1), end
