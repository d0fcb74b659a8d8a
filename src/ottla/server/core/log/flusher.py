"""Flushes a log to disk and tracks its recovery point.

Crash recovery starts in the segment that contains the recovery point, and trusts all earlier segments without
checking them. Syncs run in the background, so the log can grow, roll or be truncated during one.

Invariants:

- Every record below the recovery point is on disk, along with its leader epoch and its file's directory
  entry. Syncing only the file would let a power cut remove a newly rolled segment altogether.
- The recovery point leaves a segment only after that segment's final indexes are synced.
- Only one background sync runs at a time. Flush calls that the running sync doesn't cover all share the next
  sync.
- A failed sync is never retried, because a second fsync would report success even though records were lost.
  The log directory must go offline instead.

For example, a sync up to offset 100 is running when the log is truncated to 80 and grows back to 100. That
sync may have missed the new records. The truncation increments `_generation`, so we disregard the sync when
it completes, and start another one for any caller that is still waiting.

It would be wrong to advance the recovery point when a sync starts, or after every completed sync, because
that would declare records durable while they are only in the page cache. After a power cut, recovery could
skip a damaged segment.
"""

from collections.abc import Callable
from functools import partial
from typing import Final, NamedTuple

from ottla.host.ports import File
from ottla.server.core.log.files.checkpoints import PARTITION_METADATA
from ottla.server.core.log.leader_epochs import LeaderEpochs
from ottla.server.core.log.producers.snapshots import ProducerSnapshots
from ottla.server.core.log.segments.partition_directory import PartitionDirectory
from ottla.server.core.log.segments.segments import Segments

FlushCallback = Callable[[OSError | None], None]
_NO_LIMIT: Final = 2**63 - 1
UNSYNCED_SEGMENTS_MAX: Final = 32


class _FinalFlush(NamedTuple):
    """The work that remains for a log that no longer changes."""

    end_offset: int
    files: list[File]
    directories: list[str]
    done: FlushCallback


class Flusher:
    """Schedules a log's fsyncs, and advances its recovery point."""

    def __init__(
        self,
        partition_dir: PartitionDirectory,
        segments: Segments,
        epochs: LeaderEpochs,
        snapshots: ProducerSnapshots,
        *,
        recovery_point: int,
        end_offset: int,
        changed: bool,
    ) -> None:
        """Create the flusher. Pass `changed=True` if opening the log modified its files."""
        self._disk = partition_dir.disk
        self._partition_dir = partition_dir
        partition_dir.changes.on_failure = self.fail
        self._segments = segments
        self._epochs = epochs
        self._snapshots = snapshots

        self.recovery_point = recovery_point
        self._opened_at = end_offset
        self._changed = changed
        self.failure: OSError | None = None
        self.on_failure: Callable[[OSError], None] | None = None
        self.last_flush_ms = 0
        self.is_behind = False
        """Whether so many segments are waiting for an fsync that producers must be held back."""

        self._waiting: list[tuple[int, FlushCallback]] = []
        self._syncing_to = -1
        """The offset up to which the running fsync is flushing, or -1 if no fsync is running."""
        self._after_sync: list[Callable[[], None]] = []
        self._limit = _NO_LIMIT
        """The highest offset that the recovery point may reach before the next fsync."""
        self._unsynced_directories = [partition_dir.path, partition_dir.path.rpartition("/")[0]]
        """Directories that need an fsync because files were created in them."""
        topic_id = f"{partition_dir.path}/{PARTITION_METADATA}"
        self._inherited = [self._disk.file(topic_id)] if changed and self._disk.exists(topic_id) else []
        """Extra files to include in the first fsync, because a killed process may have left them only in the
        page cache."""
        self._generation = 0
        self._indexes_synced_at = -1 if changed else end_offset
        """The log end offset when the active segment's indexes were last complete and fsynced."""

    def flush(self, end_offset: int, done: FlushCallback | None = None) -> None:
        """Fsync all records below `end_offset`, then call `done` (immediately if already durable)."""
        if done is None:
            done = _ignore
        if self.failure is not None or end_offset <= self.recovery_point:
            done(self.failure)
            return

        self._waiting.append((end_offset, done))
        if self._syncing_to < 0:
            self._start_sync()
        assert not self._waiting or self._syncing_to >= 0, "calls wait only while a sync runs"

    def after_running_sync(self, done: Callable[[], None]) -> None:
        """Call `done` when the current fsync, if any, completes, even if the log is deleted first."""
        if self._syncing_to < 0:
            done()
        else:
            self._after_sync.append(done)

    def has_changed(self, end_offset: int) -> bool:
        """Return whether the log has changed since it was opened."""
        return self._changed or end_offset != self._opened_at or self._generation > 0

    def checkpoint_max(self, end_offset: int) -> int:
        """Return the highest recovery point that is safe to checkpoint.

        The next segment may start at `end_offset`. A checkpoint at that offset would make recovery trust the
        previous segment's indexes, even though those indexes aren't synced until after the roll.
        """
        if end_offset == self._indexes_synced_at:
            return end_offset
        return max(end_offset - 1, self._segments.active.base_offset)

    def flush_now(self, end_offset: int) -> None:
        """Fsync everything synchronously, for use during startup and shutdown. Raises OSError."""
        if self.failure is not None:
            raise self.failure

        self._epochs.save()
        self._mark_directory_unsynced()
        for file in self._unsynced_files(end_offset):
            file.sync()
        for directory in self._unsynced_directories:
            self._disk.sync_dir(directory)

        self._mark_all_synced(end_offset)

    def flush_all_later(self, end_offset: int, done: FlushCallback) -> None:
        """Like `flush_now`, but run in the background and call `done`. The log must no longer change."""
        self._mark_directory_unsynced()
        flush = _FinalFlush(end_offset, self._unsynced_files(end_offset), [*self._unsynced_directories], done)
        if self._waiting:
            # Wait for the running sync, which has already claimed some files.
            self.flush(end_offset, partial(self._save_final_epochs, flush))
        else:
            self._save_final_epochs(flush, self.failure)

    def _save_final_epochs(self, flush: _FinalFlush, error: OSError | None) -> None:
        epochs = None if error else self._epochs.unsaved_content()
        if epochs is None:
            self._sync_final_files(flush, error)
        else:
            self._disk.replace_later(self._epochs.path, epochs, partial(self._sync_final_files, flush))

    def _sync_final_files(self, flush: _FinalFlush, error: OSError | None) -> None:
        if error is None:
            self._disk.sync_later(flush.files, partial(self._on_final_synced, flush), flush.directories)
        else:
            flush.done(error)

    def _on_final_synced(self, flush: _FinalFlush, error: OSError | None) -> None:
        if error is None:
            self._mark_all_synced(flush.end_offset)
        flush.done(error)

    def _unsynced_files(self, end_offset: int) -> list[File]:
        segments = self._segments.between(self.recovery_point, end_offset + 1)
        files = [file for segment in segments for file in segment.files]
        return [*files, *self._snapshots.unsynced.values(), *self._inherited]

    def _mark_all_synced(self, end_offset: int) -> None:
        assert end_offset >= self.recovery_point, "records on disk stay on disk"
        self._snapshots.unsynced = {}
        self._unsynced_directories = []
        self._limit = _NO_LIMIT
        self.recovery_point = self._indexes_synced_at = end_offset

    def _mark_directory_unsynced(self) -> None:
        """Include the directory in the next fsync, so that newly created files survive a crash."""
        if self._partition_dir.path not in self._unsynced_directories:
            self._unsynced_directories.append(self._partition_dir.path)

    def rolled(self, base_offset: int) -> None:
        """Called after a new segment at `base_offset` became active. The next fsync includes the directory.

        Recovery trusts the indexes of every segment before the recovery point, so the recovery point must
        stay in the old segment until that segment's final indexes are synced.
        """
        assert self.recovery_point <= base_offset, "only records that were appended can be on disk"
        self._limit = min(self._limit, base_offset - 1)
        self.recovery_point = min(self.recovery_point, self._limit)
        self._mark_directory_unsynced()
        self._update_backlog()

    def _update_backlog(self) -> None:
        self.is_behind = len(self._segments.between(self.recovery_point, _NO_LIMIT)) > UNSYNCED_SEGMENTS_MAX

    def renamed(self) -> None:
        """Called after a flushed log's directory is renamed."""
        assert not self._waiting, "no sync uses the old name"
        self._unsynced_directories = [self._partition_dir.path]

    def truncated(self, end_offset: int) -> None:
        """Called after a truncation. A running fsync does not cover the records that replace the old ones."""
        assert self._segments.active.base_offset <= end_offset, "the next sync includes the active segment"
        self.recovery_point = min(self.recovery_point, end_offset)
        self._waiting = [(min(flush_end, end_offset), done) for flush_end, done in self._waiting]
        self._generation += 1
        self._indexes_synced_at = -1

    def abandon(self) -> None:
        """Fail all waiting calls and ignore any running fsync, because the log has been deleted."""
        # This also breaks reference cycles, so that the partition is freed immediately.
        self.on_failure = self._partition_dir.changes.on_failure = None
        self.fail(FileNotFoundError("the log is deleted"))
        assert self.failure is not None, "a deleted log accepts no appends"

    def _start_sync(self) -> None:
        """Start an fsync.

        The leader epochs are written first, because recovery can only rebuild the epochs of records after the
        recovery point.
        """
        end = max(end for end, _ in self._waiting)
        generation = self._generation
        assert end > self.recovery_point, "a sync includes records that are not on disk yet"
        self._syncing_to = end

        if self._partition_dir.changes.is_truncating:
            # The files aren't ready yet. Treat the wait as a sync from an earlier generation, so that a real
            # sync starts when the wait is over.
            self._partition_dir.changes.then(partial(self._on_synced, end, generation - 1))
            return

        epochs = self._epochs.unsaved_content()
        if epochs is None:
            self._sync(end, generation)
        else:
            self._disk.replace_later(
                self._epochs.path, epochs, partial(self._on_epochs_saved, end, generation)
            )

    def _on_epochs_saved(self, end: int, generation: int, error: OSError | None) -> None:
        if error is None and self.failure is None:
            self._sync(end, generation)
        else:
            self._on_synced(end, generation, error)

    def _sync(self, end: int, generation: int) -> None:
        assert self._syncing_to == end, "a log has one sync at a time"

        files = self._inherited
        self._inherited = []
        for segment in self._segments.between(self.recovery_point, end):
            # The active segment's indexes don't need syncing, because recovery rebuilds them.
            files += [segment.file] if segment is self._segments.active else segment.files
        files += self._snapshots.unsynced.values()

        # Reset these fields now, not on completion: a roll during this sync must carry over to the next sync.
        directories = self._unsynced_directories
        self._unsynced_directories = []
        self._snapshots.unsynced = {}
        self._limit = _NO_LIMIT
        self._disk.sync_later(files, lambda error: self._on_synced(end, generation, error), directories)

    def _on_synced(self, end: int, generation: int, error: OSError | None) -> None:
        assert self._syncing_to >= 0, "a log has one sync at a time"
        self._syncing_to = -1

        # Run these callbacks before checking for failure, because they wait for the disk even if the log was
        # deleted.
        while self._after_sync:
            self._after_sync.pop()()

        if self.failure is not None:
            return
        if error is not None:
            self.fail(error)
            return

        if generation == self._generation:
            self.recovery_point = max(self.recovery_point, min(end, self._limit))
        self._update_backlog()
        self._settle(self.recovery_point, None)

        if self._waiting and self._syncing_to < 0:
            self._start_sync()

    def fail(self, error: OSError) -> None:
        """Report the error, and fail all waiting calls."""
        self.failure = error
        if self.on_failure is not None:
            self.on_failure(error)
        self._settle(_NO_LIMIT, error)
        assert not self._waiting, "every call gets a result"

    def _settle(self, end: int, error: OSError | None) -> None:
        """Run the callbacks for flush calls that are waiting on records below `end`."""
        assert error is not None or end <= self.recovery_point, "only records on disk count as flushed"
        waiting = self._waiting
        self._waiting = [entry for entry in waiting if entry[0] > end]
        for flush_end, done in waiting:
            if flush_end <= end:
                done(error)


def _ignore(error: OSError | None) -> None:
    """Do nothing. This is the default callback, since errors are also recorded in `failure`."""
