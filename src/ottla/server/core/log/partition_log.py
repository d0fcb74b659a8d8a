"""A partition's log, with appends, reads, truncation and deletion (`UnifiedLog`, `LocalLog`).

Appends are synchronous, while other file changes are queued (see `files/file_changes.py`). The log never
reads a clock: callers pass in `now`, and the high watermark where it matters.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from ottla.host.ports import Disk, Entropy
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import LeaderEpoch, Offset, TopicPartition
from ottla.protocol.records.batch import (
    LOG_APPEND_TIME,
    NO_TIMESTAMP,
    BatchHeader,
    read_header,
    set_max_timestamp,
    set_offset_and_epoch,
)
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.records.work import WorkBudget, WorkBudgetExceeded, unlimited
from ottla.protocol.transaction_version import TV_0
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.batches.assigned_offsets import check_assigned
from ottla.server.core.log.batches.incoming import check_batch
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.files.disk_waits import DiskSteps
from ottla.server.core.log.files.read_ahead import read_ahead
from ottla.server.core.log.files.segment_files import CLEANED
from ottla.server.core.log.flusher import Flusher
from ottla.server.core.log.leader_epochs import FILE_NAME as EPOCHS_FILE
from ottla.server.core.log.leader_epochs import LeaderEpochs
from ottla.server.core.log.producers.entry import BatchMetadata, ProducerEntry
from ottla.server.core.log.producers.producer_log import ProducerLog
from ottla.server.core.log.producers.snapshots import ProducerSnapshots
from ottla.server.core.log.producers.state import PendingProducerUpdates, ProducerState
from ottla.server.core.log.readable_log import ReadableLog
from ottla.server.core.log.remote_prefix import RemotePrefix
from ottla.server.core.log.segments.partition_directory import PartitionDirectory
from ottla.server.core.log.segments.read_plan import OffsetOutOfRange, Slice
from ottla.server.core.log.segments.retention import (
    Deletion,
    Reason,
    before_start,
    deletable_segments,
    local_rules,
    must_roll_to_expire,
    rules,
)
from ottla.server.core.log.segments.segment import (
    RELATIVE_OFFSET_MAX,
    BatchAt,
    BatchSummary,
    Segment,
    summary_of,
)
from ottla.server.core.log.segments.segments import Segments
from ottla.server.core.log.step_sizes import DEFAULT_STEP_SIZES, StepSizes
from ottla.server.core.log.truncation import Truncation, file_truncator
from ottla.server.core.state_machine.now import Now

__all__ = ["Appended", "OffsetOutOfRange", "Origin", "PartitionLog", "Slice"]

_CLIENT: Final = Origin.CLIENT  # looking up an enum member costs as much as a function call
_new: Final = tuple.__new__  # twice as fast as calling `Appended(…)`


class Appended(NamedTuple):
    """The result of an append. For a duplicate batch, the offsets are those of the original batch."""

    first_offset: Offset
    last_offset: Offset
    max_timestamp: int
    log_append_time: int
    log_start_offset: Offset
    duplicate: bool = False


class PartitionLog(ReadableLog):
    """A writable log. If any method raises OSError, the log directory must be taken offline."""

    def __init__(
        self,
        partition_dir: PartitionDirectory,
        partition: TopicPartition,
        config: LogConfig,
        *,
        segments: Segments,
        epochs: LeaderEpochs,
        producers: ProducerLog,
        log_start_offset: int,
        log_end_offset: int,
        recovery_point: int,
        changed: bool = False,
        first_gap: Offset | None = None,
    ) -> None:
        super().__init__(
            partition,
            segments,
            epochs,
            producers,
            log_start_offset,
            log_end_offset,
            partition_dir.disk.cache_only,
        )
        self.config = config
        self._partition_dir = partition_dir
        self.changes = partition_dir.changes
        epochs.replace_file = self.changes.replace

        self._flusher = Flusher(
            partition_dir,
            segments,
            epochs,
            producers.snapshots,
            recovery_point=recovery_point,
            end_offset=log_end_offset,
            changed=changed,
        )

        self._start_on_disk: Offset | None = None
        """The previous log start offset, while a full truncation is still removing files."""
        self.truncations = 0
        """The number of truncations so far. Compaction checks this counter between steps to detect that the
        log has changed."""
        self.is_uncleanable = False
        """Whether compaction has found a corrupt batch. If so, compaction skips this log until the broker
        restarts."""
        self.first_gap = first_gap
        """The first offset that is missing without a known reason, or None.

        That is a gap in the part of the log that was not flushed before a crash, because compaction leaves
        gaps only below the recovery point, or a gap before the last batch of a log that isn't compacted.
        """

    @classmethod
    def create(
        cls,
        disk: Disk,
        directory: str,
        partition: TopicPartition,
        config: LogConfig,
        *,
        entropy: Entropy,
        now: Now,
    ) -> "PartitionLog":
        """Create an empty log in `directory`, which must be empty."""
        disk.make_dir(directory)
        assert not disk.list(directory), "a new log starts in an empty directory"

        partition_dir = PartitionDirectory(disk, directory, entropy)
        segments = Segments()
        segments.add(partition_dir.first_segment(config, now))
        return cls(
            partition_dir,
            partition,
            config,
            segments=segments,
            epochs=LeaderEpochs(disk, f"{directory}/{EPOCHS_FILE}"),
            producers=ProducerLog(ProducerState(partition), ProducerSnapshots(partition_dir)),
            log_start_offset=0,
            log_end_offset=0,
            recovery_point=0,
        )

    @property
    def directory(self) -> str:
        return self._partition_dir.path

    @property
    def is_deleted(self) -> bool:
        return self._partition_dir.is_deleted

    @property
    def local_start_offset(self) -> Offset:
        base = self.segments.first.base_offset if self.config.remote_storage_enable else 0
        return Offset(max(self.log_start_offset, base))

    def use_workers(self) -> None:
        """Move file changes to background workers, before the log serves requests. Raises OSError."""
        self.segments.active.read_timestamps()  # every append needs these
        self.changes.uses_workers = True

    # Appending

    def append(
        self,
        data: memoryview | bytearray,
        *,
        leader_epoch: LeaderEpoch,
        now: Now,
        origin: Origin = Origin.CLIENT,
        transaction_version: int = TV_0,
        header: BatchHeader | None = None,
    ) -> Appended:
        """Append one batch as leader, setting its offset and leader epoch in `data`.

        If `header` is given, both `data` and `header` must come from `check_batch`. Raises AppendRefused if
        the batch is rejected, WorkBudgetExceeded if a client's batch takes too long to validate, or OSError
        if the disk fails. In each case, nothing is appended.
        """
        # This is the hot path: it costs one header parse, one checksum, one scan, two field updates and one
        # write.
        config = self.config
        first = self.log_end_offset

        if header is None:
            allowance = WorkBudget() if origin is _CLIENT else unlimited()
            data, header = check_batch(data, origin, config, now.wall_ms, self.partition, allowance)
        if config.message_timestamp_type == LOG_APPEND_TIME:
            data = bytearray(data)  # copy the batch: if it is rejected below, it may be checked again
            set_max_timestamp(data, LOG_APPEND_TIME, now.wall_ms)
            header = read_header(data)
        set_offset_and_epoch(data, header, first, leader_epoch)

        if leader_epoch != self.epochs.latest:
            self.epochs.assign(leader_epoch, first)
        last = first + header.last_offset_delta
        segment = self.segments.active
        if not self._has_room(segment, len(data), last, header.max_timestamp, now):
            segment = self._next_segment(len(data), first, now)

        staged = None
        if header.producer_id >= 0:
            if origin is _CLIENT and (repeat := self._state.find_duplicate(header)):
                return self._duplicate_result(repeat, header.max_timestamp)
            staged = PendingProducerUpdates()
            self._state.stage(staged, data, 0, header, first, origin, transaction_version)

        segment.append(data, len(data), last, header.max_timestamp)
        self._advance(last + 1, segment, staged, now)
        append_time = now.wall_ms if config.message_timestamp_type == LOG_APPEND_TIME else NO_TIMESTAMP
        return _new(Appended, (first, last, header.max_timestamp, append_time, self.log_start_offset, False))

    def append_run(self, batches: Sequence[memoryview], *, leader_epoch: LeaderEpoch, now: Now) -> list[int]:
        """Append several client batches in one write. Return each appended batch's first offset.

        Stops at the first batch that `append` would reject, rewrite or recognize as a duplicate, at a batch
        that needs a new segment, or when validation takes too long. If the disk fails, raises OSError and
        appends nothing.
        """
        # This is the hot path for small requests. A combined write halves their cost when many are in flight.
        config = self.config
        segment = self.segments.active
        staged = None
        if config.message_timestamp_type == LOG_APPEND_TIME:
            return []

        end: int = self.log_end_offset
        size = 0
        allowance = WorkBudget()
        offsets: list[int] = []
        summaries: list[BatchSummary] = []

        # A segment's first batch determines its age for time-based rolling, so that batch is appended on its
        # own. Otherwise, assume that every batch may need an index entry.
        for data in batches[: segment.index_room if segment.size else 1]:
            try:
                checked, header = check_batch(data, _CLIENT, config, now.wall_ms, self.partition, allowance)
                last = end + header.last_offset_delta
                newest = header.max_timestamp
                length = len(data)
                size += length
                if checked is not data or not self._has_room(segment, size, last, newest, now):
                    break
                if header.producer_id >= 0:
                    staged = staged or PendingProducerUpdates()
                    if header.producer_id not in staged.entries and self._state.find_duplicate(header):
                        break
                    self._state.stage(staged, data, 0, header, end, _CLIENT)
            except (AppendRefused, WorkBudgetExceeded):
                break

            set_offset_and_epoch(data, header, end, leader_epoch)
            offsets.append(end)
            summaries.append((length, last, newest))
            end = last + 1

        if offsets:
            if leader_epoch != self.epochs.latest:
                self.epochs.assign(leader_epoch, offsets[0])
            segment.append_run(batches[: len(offsets)], summaries)
            self._advance(end, segment, staged, now)
        return offsets

    def append_as_follower(
        self, data: memoryview | bytearray | bytes, leader_epoch: LeaderEpoch, now: Now
    ) -> Appended | None:
        """Append the leader's batches unchanged. Return None if `data` has no complete batch.

        Raises CorruptBatch, UnexpectedOffset, OffsetsOutOfOrder, AppendRefused or OSError.
        """
        return self._append_assigned(data, leader_epoch, now, Origin.REPLICATION)

    def append_as_raft_leader(
        self, data: memoryview | bytearray | bytes, leader_epoch: LeaderEpoch, now: Now
    ) -> Appended | None:
        """Append batches to the metadata log, using the offsets and epoch that the Raft leader set."""
        return self._append_assigned(data, leader_epoch, now, Origin.RAFT_LEADER)

    def _append_assigned(
        self, data: memoryview | bytearray | bytes, leader_epoch: int, now: Now, origin: Origin
    ) -> Appended | None:
        assert not self.changes.is_truncating, "appends wait until a truncation is on disk"
        accepted = check_assigned(
            data,
            leader_epoch,
            self.log_end_offset,
            self.log_start_offset,
            origin,
            self.config.max_message_bytes,
            self.partition,
        )
        if not accepted:
            return None

        first = accepted[0].header.base_offset
        last = accepted[-1].header.last_offset
        size = accepted[-1].position + accepted[-1].header.size
        newest = max(header.max_timestamp for _, header in accepted)

        for _, header in accepted:
            if header.leader_epoch >= 0 and header.leader_epoch != self.epochs.latest:
                self.epochs.assign(header.leader_epoch, header.base_offset)
        segment = self.segments.active
        if not self._has_room(segment, size, last, newest, now):
            # Compaction may have removed the offsets before `first`. If the new segment started after those
            # offsets, the gap between the segments would look like lost records after a crash.
            fits_index = last - self.log_end_offset <= RELATIVE_OFFSET_MAX
            segment = self._next_segment(size, self.log_end_offset if fits_index else first, now)

        staged = self._stage_assigned(data, accepted, origin)
        segment.append_run([memoryview(data)[:size]], [summary_of(header) for _, header in accepted])
        self._advance(last + 1, segment, staged, now)
        return Appended(Offset(first), Offset(last), newest, NO_TIMESTAMP, self.log_start_offset)

    def _stage_assigned(
        self, data: memoryview | bytearray | bytes, accepted: Iterable[BatchAt], origin: Origin
    ) -> PendingProducerUpdates | None:
        staged = None
        for position, header in accepted:
            if header.producer_id >= 0:
                staged = staged or PendingProducerUpdates()
                self._state.stage(staged, data, position, header, header.base_offset, origin)
        return staged

    def _advance(self, end: int, segment: Segment, staged: PendingProducerUpdates | None, now: Now) -> None:
        """Move the end of the log to `end` after a write."""
        assert end > self.log_end_offset, "every append makes the log longer"
        if now.mono_ms >= self.recent_appends.next_mark_ms:
            self.recent_appends.mark(self.log_end_offset, now.mono_ms)
        self.log_end_offset = Offset(end)
        if staged is not None:
            self._producers.appended(staged, segment)
        self._producers.end_offset = end

    def _has_room(self, segment: Segment, size: int, last: int, max_timestamp: int, now: Now) -> bool:
        """Return whether the active segment can take `size` more bytes, ending at offset `last`."""
        config = self.config
        return (
            segment.size + size <= config.segment_bytes
            and last <= segment.offset_max
            and segment.index_room > 0
            and self._flusher.failure is None
            and (
                not segment.size
                or segment.waited_ms(now.wall_ms, max_timestamp) <= config.roll_after_ms - segment.jitter_ms
            )
        )

    def _next_segment(self, size: int, first: int, now: Now) -> Segment:
        """Roll a new segment, starting at `first`, to make room for `size` bytes.

        If the disk has already failed, that error is raised again.
        """
        if self._flusher.failure is not None:
            raise self._flusher.failure
        if size > self.config.segment_bytes:
            raise AppendRefused(
                ErrorCode.RECORD_LIST_TOO_LARGE,
                f"Message batch size is {size} bytes in append to partition {self.partition}, which "
                f"exceeds the maximum configured segment size of {self.config.segment_bytes}.",
            )
        return self._roll(first, now)

    def _duplicate_result(self, repeat: BatchMetadata, max_timestamp: int) -> Appended:
        """Return the result for a duplicate batch. As in Kafka, it carries the original's timestamp."""
        return Appended(
            Offset(repeat.first_offset),
            Offset(repeat.last_offset),
            max_timestamp,
            repeat.timestamp,
            self.log_start_offset,
            duplicate=True,
        )

    # Segments

    def roll(self, now: Now) -> Segment:
        """Start a new segment at the end of the log, or return the active segment if it is empty."""
        return self._roll(self.log_end_offset, now)

    def _roll(self, first_offset: int, now: Now) -> Segment:
        base = max(first_offset, self.log_end_offset)
        active = self.segments.active
        if active.size == 0 and active.base_offset == base:
            return active

        assert base > active.base_offset, "a new segment starts after the active one"
        active.become_inactive()
        active.index.release()
        segment = self._partition_dir.new_segment(base, self.config, now)
        self.segments.add(segment)
        if active.size == 0:
            # A follower has jumped ahead to a much later offset, so the empty segment is no longer needed.
            self._discard([active], now)

        # The next time the log is loaded, producer state is rebuilt from this snapshot.
        self._producers.end_offset = base
        self._producers.take_snapshot()

        self._flusher.rolled(base)
        self._flusher.flush(base)
        return segment

    def release_indexes(self) -> None:
        """Free the inactive segments' indexes, unless a worker may be changing their files."""
        if not self.changes.is_busy:
            for segment in self.segments:
                if segment is not self.segments.active:
                    segment.release_indexes()

    def prepare_truncation(
        self, offset: Offset, *, has_producers: bool = True, step_sizes: StepSizes = DEFAULT_STEP_SIZES
    ) -> DiskSteps[Truncation]:
        """Do the slow part of a truncation in steps, without changing the log (`truncation.py`).

        The caller must stop if the log is deleted or appended to, and must pass the result to `truncate`
        without pausing in between. Raises CorruptBatch or OSError.
        """
        while True:
            truncation = Truncation(
                self.segments, self._producers, offset, has_producers=has_producers, step_sizes=step_sizes
            )
            for wait in read_ahead(truncation.steps()):
                yield wait
                if truncation.is_stale:
                    break
            else:
                return truncation

    def truncate(self, truncation: Truncation, now: Now) -> bool:
        """Remove all records at or above the prepared offset. Return whether there were any.

        The caller must not append while `changes.is_truncating` is true.
        """
        assert not truncation.is_stale, "the producers were replayed from the current segments"
        with self.changes.truncation():
            return self._truncate_to(Offset(truncation.offset), truncation.producers, now)

    def truncate_to(self, offset: Offset, now: Now) -> bool:
        """Prepare and apply a truncation in one blocking call, for a log that isn't serving requests.

        Raises OSError, or CorruptBatch if the remaining records are corrupt.
        """
        truncation = Truncation(self.segments, self._producers, offset, has_producers=True)
        deque(truncation.steps(), maxlen=0)

        has_removed = self.truncate(truncation, now)
        if (damage := truncation.producers.damage) is not None:
            raise CorruptBatch(damage)
        return has_removed

    def _truncate_to(self, offset: Offset, producers: ProducerLog, now: Now) -> bool:
        assert offset >= 0, "offsets are not negative"
        if offset >= self.log_end_offset:
            # An epoch may have been assigned before any records were written in it.
            self.epochs.truncate_from_end(self.log_end_offset)
            return False

        if offset < self.segments.first.base_offset:
            # A tiered log keeps its start offset, so that the leader will tell this replica to reload the
            # remote prefix.
            start = self.log_start_offset if self.config.remote_storage_enable else offset
            self.truncate_fully_and_start_at(min(offset, start), now)
            return True

        # Remove the newest segment first, so that a crash partway through doesn't leave a gap.
        self._discard([s for s in self.segments if s.base_offset > offset][::-1], now)
        self.segments.active.truncate_to(offset, now.wall_ms)
        self.changes.run(file_truncator(self.segments.active))

        self._truncated_to(offset)
        self.epochs.truncate_from_end(offset)
        self.log_start_offset = min(offset, self.log_start_offset)
        self._producers.roll_back_to(producers)
        return True

    def prepare_restart(
        self, offset: Offset, producers: Iterable[ProducerEntry]
    ) -> DiskSteps[ProducerState | None]:
        """Return what this log must know about another replica's `producers` to restart at `offset`."""
        earlier = self._producers.scratch()
        yield from read_ahead(earlier.load_deleted(producers, offset))
        return earlier.state if earlier.state.producers else None

    def truncate_fully_and_start_at(
        self, offset: Offset, now: Now, producers: ProducerState | None = None
    ) -> None:
        """Remove all records, leaving an empty log at `offset`. `producers` comes from `prepare_restart`."""
        with self.changes.truncation():
            self._discard(list(self.segments)[::-1], now)
            # Remove the snapshots first, or recovery could take one at `offset` for the new segment's.
            self._producers.restart_at(offset, producers)
            self.segments.add(self._partition_dir.create_sole_segment(offset, self.config, now))
            self._truncated_to(offset)
            self.epochs.clear()
        self._start_emptied_at(offset)
        assert self.log_end_offset == offset, "the log is empty"

    def restart_after(self, prefix: RemotePrefix, now: Now) -> None:
        """Remove all local records, and resume the log where the records in tiered storage end."""
        assert prefix.start <= prefix.end, "a log starts before it ends"
        with self.changes.truncation():
            self._discard(list(self.segments)[::-1], now)
            self.epochs.reset(prefix.epochs, prefix.start)
            self._producers.restart_from(prefix.end, prefix.producer_snapshot)
            # Create the segment last, because a log that didn't know about the open transactions would
            # mishandle their abort markers.
            self.segments.add(self._partition_dir.create_sole_segment(prefix.end, self.config, now))
            self._truncated_to(prefix.end)
        self._start_emptied_at(prefix.start)

    def _start_emptied_at(self, start: Offset) -> None:
        """Move the log start, but hold it back from checkpoints until the old files are gone."""
        self._start_on_disk = min(self.start_to_checkpoint, start)
        self.log_start_offset = start
        self.changes.then(self._on_emptied)

    def _on_emptied(self, error: OSError | None) -> None:
        if error is None:
            self._start_on_disk = None

    def prefix_before(self, segment_base: int) -> RemotePrefix:
        """Describe the records before a local segment. Raises ColdRead, CorruptBatch or OSError."""
        start = self.log_start_offset
        snapshot = self._producers.snapshot_at(self.segments, segment_base)
        return RemotePrefix(start, Offset(segment_base), self.epochs.between(start, segment_base), snapshot)

    def advance_log_start(self, offset: Offset) -> bool:
        """Advance the log start to `offset`, which must be committed. Return whether it moved."""
        if offset <= self.log_start_offset:
            return False

        assert offset <= self.log_end_offset, "a log starts before it ends"
        self.log_start_offset = offset
        self.epochs.truncate_from_start(offset)
        self.on_high_watermark(offset)  # the producers themselves aren't forgotten
        return True

    def on_high_watermark(self, high_watermark: Offset) -> None:
        """Forget the transactions whose markers are committed. Every writer must call this regularly."""
        self._state.unreplicated.on_high_watermark(min(high_watermark, self.log_end_offset))

    def checkpoint_producers(self, high_watermark: Offset) -> None:
        """Call `on_high_watermark`, and copy the producer state in memory to speed up later truncations."""
        self.on_high_watermark(high_watermark)
        self._producers.take_copy()

    def delete_expired(
        self, now: Now, high_watermark: Offset, *, is_disk_full: bool = False
    ) -> list[Deletion]:
        """Delete the segments that are past retention, and return what was deleted and why."""
        if self.changes.is_truncating:
            return []

        self._partition_dir.remove_due(now)
        deletions: list[Deletion] = []
        applied = rules(
            self.config, self.log_start_offset, lambda: self.size, now.wall_ms, is_disk_full=is_disk_full
        )
        for reason, breached in applied:
            to_delete = deletable_segments(self.segments, high_watermark, self.log_end_offset, breached)
            if to_delete:
                self._delete(to_delete, now)
                assert self.log_start_offset <= high_watermark, "retention deletes only committed records"
                deletions.append(Deletion(reason, [segment.base_offset for segment in to_delete]))

        if must_roll_to_expire(self.segments.active, self.config, now.wall_ms):
            self.roll(now)
        return deletions

    def delete_copied(self, copied_end: int, now: Now) -> list[Deletion]:
        """Apply local retention to the segments below `copied_end`, which are in tiered storage.

        If the active segment has expired, it is rolled so that it can be copied too.
        """
        if self.changes.is_truncating:
            return []

        self._partition_dir.remove_due(now)
        active = self.segments.active
        if active.size and 0 <= self.config.local_ms < active.local_age_ms(now.wall_ms):
            self.roll(now)

        deletions: list[Deletion] = []
        for reason, breached in local_rules(self.config, self.size, now.wall_ms):
            # Only delete a segment once the next segment and that segment's producer snapshot are on disk.
            limit = min(copied_end, self.recovery_point, self.segments.active.base_offset)
            if to_delete := deletable_segments(self.segments, limit, self.log_end_offset + 1, breached):
                self._discard(to_delete, now)
                deletions.append(Deletion(reason, [segment.base_offset for segment in to_delete]))
        assert len(self.segments), "a log keeps one segment"
        return deletions

    def delete_before_log_start(self, now: Now) -> list[Deletion]:
        """Delete the segments below the log start offset. This is used for the metadata log."""
        self._partition_dir.remove_due(now)
        end = self.log_end_offset
        to_delete = deletable_segments(self.segments, end, end, before_start(self.log_start_offset))
        self._delete(to_delete, now)
        return [Deletion(Reason.LOG_START, [s.base_offset for s in to_delete])] if to_delete else []

    def _delete(self, to_delete: list[Segment], now: Now) -> None:
        if len(to_delete) == len(self.segments):
            self.roll(now)
        if to_delete:
            kept = self.segments.higher(to_delete[-1].base_offset)
            assert kept is not None, "a log keeps one segment"
            self.advance_log_start(Offset(kept.base_offset))
            self._discard(to_delete, now)

    def _discard(self, to_delete: Iterable[Segment], now: Now) -> None:
        for segment in to_delete:
            assert segment in self.segments, "only segments of this log are deleted"
            self.segments.remove(segment)
            # The segment goes first, because recovery needs the snapshot of the oldest segment that it finds.
            self._partition_dir.discard(segment, self.config, now)
            self._producers.snapshots.remove(segment.base_offset)

        if len(self.segments):  # truncations also write snapshots in the middle of a segment
            self._producers.snapshots.remove_below(self.segments.first.base_offset)

    def _truncated_to(self, offset: Offset) -> None:
        assert self.segments.active.base_offset <= offset, "no segment starts after the end of the log"
        self.log_end_offset = offset
        if self.first_gap is not None and offset <= self.first_gap:
            self.first_gap = None
        self.truncations += 1
        self._state.unreplicated.truncate_to(offset)
        self._flusher.truncated(offset)

    # Compaction

    def new_cleaned_segment(self, base_offset: int, now: Now) -> Segment:
        """Create the segment that compaction writes to. It is not part of the log yet."""
        return self._partition_dir.new_segment(base_offset, self.config, now, suffix=CLEANED)

    def replace_segments(self, old: Sequence[Segment], cleaned: Segment, now: Now) -> None:
        """Replace the adjacent inactive segments `old` with `cleaned`, which must already be fsynced."""
        assert cleaned.base_offset == old[0].base_offset, "a cleaned segment begins where the old ones do"
        assert self.segments.active not in old, "the active segment is never cleaned"

        self._partition_dir.swap(old, cleaned, self.config, now)
        for segment in old:
            self.segments.remove(segment)
            if segment is not old[0]:
                self._producers.snapshots.remove(segment.base_offset)
        self.segments.add(cleaned)

        if self.config.has_compaction_deadline:
            self.remove_deleted_files()

    def remove_deleted_files(self) -> None:
        """Remove deleted segments' files without waiting for `file.delete.delay.ms`."""
        self.changes.then(lambda _: self._partition_dir.remove_soon())

    def discard_cleaned(self, cleaned: Segment) -> None:
        """Remove the files of a segment that compaction didn't finish writing."""
        if not self.is_deleted:
            cleaned.file.close()  # otherwise the final close would free its blocks on the event loop
            self.changes.remove(*cleaned.paths)

    # Durability

    @property
    def recovery_point(self) -> Offset:
        """The offset below which all records are known to be on disk."""
        return Offset(self._flusher.recovery_point)

    @property
    def checkpoint_max(self) -> int:
        """The highest recovery point that is safe to checkpoint. A truncation lowers it."""
        return self._flusher.checkpoint_max(self.log_end_offset)

    @property
    def recovery_point_to_checkpoint(self) -> int:
        return min(self.recovery_point, self.checkpoint_max)

    @property
    def start_to_checkpoint(self) -> Offset:
        """The log start offset, except that a full truncation raises it only once the old files are gone.

        After a crash, a follower takes the records below its start for committed. Those of a full truncation
        may have diverged, and may open a transaction that no marker will ever end.
        """
        return self.log_start_offset if self._start_on_disk is None else self._start_on_disk

    @property
    def must_flush(self) -> bool:
        """Whether appended records must be flushed before they count as written.

        This is required by `flush.messages`, or when a slow disk has fallen behind.
        """
        flusher = self._flusher
        return self.log_end_offset - flusher.recovery_point >= self.config.flush_messages or flusher.is_behind

    def sync_later(self, done: Callable[[OSError | None], None]) -> None:
        """Flush all records in the background, then call `done` on the event loop."""
        self._flusher.flush(self.log_end_offset, done)

    def after_running_sync(self, done: Callable[[], None]) -> None:
        """Call `done` when the current fsync, if any, completes, even if the log is deleted first."""
        self._flusher.after_running_sync(done)

    def sync(self) -> None:
        """Flush all records synchronously, for use during startup. Raises OSError."""
        self._flusher.flush_now(self.log_end_offset)

    def flush_if_due(self, now: Now) -> None:
        """Flush if `flush.ms` has passed since the last flush."""
        assert self.recovery_point <= self.log_end_offset, "only records that were appended can be on disk"
        if now.mono_ms - self._flusher.last_flush_ms >= self.config.flush_ms:
            self._flusher.last_flush_ms = now.mono_ms
            self._flusher.flush(self.log_end_offset)

    def fail(self, error: OSError) -> None:
        """Stop writing to this log, because another write to the same disk has failed."""
        self._flusher.fail(error)

    def on_disk_failure(self, report: Callable[[OSError], None]) -> None:
        """Register `report` to be called if a flush fails. All later appends then raise that error."""
        assert self._flusher.on_failure is None, "a log reports its failure to one partition"
        self._flusher.on_failure = report

    def adopt_producers(self, original: ReadableLog) -> None:
        """Copy `original`'s producer state, which also has the epochs from deleted markers."""
        self._state.adopt(original.producers())

    def forget_producers(self, now: Now) -> None:
        """Start a new segment with no producer state, so that recovery can't restore the producers."""
        self._producers.forget_all()
        self.roll(now)

    def record_first_attempt(self, header: BatchHeader, now: Now) -> int:
        """Record an unknown producer's batch. Return the sequence number that it must start with."""
        return self._state.record_first_attempt(header, now.wall_ms)

    def remove_expired_producers(self, now: Now, expiration_ms: int) -> Iterator[None]:
        """Return the steps that remove the producers that have been idle for `expiration_ms`."""
        return self._state.remove_expired(now.wall_ms, expiration_ms)

    def update_config(self, config: LogConfig) -> None:
        assert not self.is_deleted, "a deleted log is not used"
        if not config.remote_storage_enable:
            self.advance_log_start(self.local_start_offset)
        self.config = config

    def close(self, now: Now) -> None:
        """Flush everything for a clean shutdown. Raises OSError.

        Does nothing if the log has not changed since it was opened.
        """
        if self._flusher.has_changed(self.log_end_offset):
            self._complete_files()
            self._flusher.flush_now(self.log_end_offset)

    def close_later(self, done: Callable[[OSError | None], None]) -> None:
        """Like `close`, but flush in the background and then call `done`. Raises OSError."""
        if self._flusher.has_changed(self.log_end_offset):
            self._complete_files()
            self._flusher.flush_all_later(self.log_end_offset, done)
        else:
            done(None)

    def _complete_files(self) -> None:
        self._producers.save_committed_copy(self.segments.active.base_offset)
        self._producers.take_snapshot()
        self.segments.active.become_inactive()

    def rename(self, path: str) -> DiskSteps[None]:
        """Rename a flushed log's directory. The log must not be used during the rename. Raises OSError."""
        self._partition_dir.rename(path)
        yield from self.changes.finished()
        self._flusher.renamed()
        self.epochs.path = f"{path}/{EPOCHS_FILE}"
        for segment in self.segments:
            segment.directory = path
            segment.reopen_files()

    def rename_for_deletion(self, now: Now) -> str:
        """Rename the directory, so that startup skips it, and return its new path.

        The caller removes the files once `changes` has drained. The log must not be used afterwards.
        """
        self._flusher.abandon()
        self._partition_dir.rename_for_deletion(self.partition)
        return self._partition_dir.path
