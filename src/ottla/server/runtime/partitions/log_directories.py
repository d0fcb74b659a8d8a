"""Manages all of a broker's log directories."""

import asyncio
import logging
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import combinations

from ottla.protocol.ids import Offset, TopicPartition
from ottla.protocol.uuid import Uuid
from ottla.server.core.log.files.disk_waits import DiskSteps, wait_for
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.partitions.log_directory import LogDirectory

_log = logging.getLogger("kafka.log.LogManager")
_SLICE_MS = 20
_PROGRESS_LOG_INTERVAL_MS = 2_000
"""How often to report progress while loading logs."""


class LogDirectories:
    """The directories in `log.dirs`. New partitions go to the one with the fewest partitions."""

    def __init__(self, directories: Sequence[LogDirectory], clock: Clock) -> None:
        self._directories = directories
        self._clock = clock
        self._preferred: dict[TopicPartition, LogDirectory] = {}
        self.incomplete: set[TopicPartition] = set()
        """Partitions whose logs were found to be shortened or missing at startup."""

    async def load(self, keep: Callable[[TopicPartition, Uuid | None], bool]) -> None:
        """Open all logs, recovering them after a crash. Logs that `keep` rejects are marked as stray."""
        started_ms = self._clock.mono_ms()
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
            _log.info("Loaded %d logs in %dms", count, self._clock.mono_ms() - started_ms)

    async def _run_in_slices(self, steps: Iterator[None]) -> None:
        """Run all the steps, pausing so that the node can send heartbeats and take part in the quorum."""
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
        """Delete the old log of any partition that an interrupted move left in two directories.

        The old log is the one that is missing records. If the two logs are identical, the old log is the one
        in the directory that the metadata lists, which `reported_directory` returns. If the log that is kept
        is in that listed directory, the move starts again.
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

        A missing log isn't an error, since its topic may have been deleted or an operator may have removed
        it.
        """
        for directory in self._directories:
            self.incomplete.update(
                partition for partition in directory.missing if self.directory_of(partition) is None
            )
            for partition, recovery_point in directory.shortened.items():
                self.incomplete.add(partition)
                log, _ = directory.loaded_log(partition)
                _log.error(
                    "The log in %s has lost records: it ends at offset %d, but had been flushed up to "
                    "offset %d. Check the disk.",
                    log.directory,
                    log.log_end_offset,
                    recovery_point,
                )

    def prepare_for(self, partition: TopicPartition) -> DiskSteps[None]:
        """Wait until it is safe to create a new log for `partition`.

        Until then, recovery after a crash could confuse the new log with a deleted log.
        """
        for directory in self._directories:
            if not directory.offline and partition not in directory:
                with suppress(OSError):  # the directory reports any failure itself
                    yield from directory.prepare_for(partition)

    def open_log(
        self, partition: TopicPartition, topic_id: bytes, now: Now, *, is_new: bool
    ) -> tuple[PartitionLog, Offset] | None:
        """Return a partition's log and checkpointed high watermark, creating the log if needed.

        Return None if the log might be in a failed directory, or if all directories have failed. Raises
        CaseClash.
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
        """Delete a partition's log. If its directory has failed, a later startup will delete it."""
        directory = self.directory_of(partition)
        if directory is not None and not directory.offline:
            directory.delete(partition, now)

    def is_moving(self, partition: TopicPartition) -> bool:
        """Return whether the log is being copied to another directory."""
        return any(partition in directory.futures for directory in self._directories)

    def drop_future(self, partition: TopicPartition) -> None:
        """Delete a partition's future log, which is no longer needed."""
        for directory in self._directories:
            directory.drop_future(partition, self._clock.now())

    def find(self, path: str) -> LogDirectory | None:
        return next((directory for directory in self._directories if directory.path == path), None)

    def prefer(self, partition: TopicPartition, directory: LogDirectory) -> None:
        """Remember where to create a partition if it is assigned to this broker later."""
        self._preferred[partition] = directory

    def directory_of(self, partition: TopicPartition) -> LogDirectory | None:
        return next((directory for directory in self._directories if partition in directory), None)

    def checkpoint_recovery_point(self, partition: TopicPartition) -> DiskSteps[None]:
        """Checkpoint the recovery points in the partition's directory. Raises OSError."""
        for directory in self._directories:
            if partition in directory:
                yield from wait_for(directory.checkpoint_recovery_points)

    def cleaned_offset(self, partition: TopicPartition) -> int | None:
        """Return the checkpointed offset up to which the partition has been compacted."""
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

    def checkpoint_steps(self) -> Iterator[None]:
        for directory in self._directories:
            yield from directory.checkpoint_steps()

    def read_last_shutdown(self) -> None:
        for directory in self._directories:
            try:
                directory.read_last_shutdown()
            except OSError as error:
                directory.fail("Error while checking for a clean shutdown", error)

    def previous_broker_epoch(self) -> int:
        """Return the broker epoch at the last shutdown, or -1 unless every directory closed cleanly."""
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
    """Return a log's last leader epoch and end offset, ignoring everything after its first gap."""
    end = log.log_end_offset if log.first_gap is None else log.first_gap
    return max((epoch for epoch, start in log.epochs.entries() if start < end), default=-1), end
