"""Loads an existing log from disk, after either a clean shutdown or a crash (`LogLoader`).

After a clean shutdown, the files are trusted and barely read. After a crash, recovery checks every segment
starting with the one that contains the recovery point, and truncates the log at the first corrupt batch.
Recovery tolerates missing offsets, because compaction leaves gaps and empty segments, and these remain even
if the topic is no longer compacted.
"""

from collections.abc import Generator, Sequence
from contextlib import suppress
from itertools import takewhile
from typing import NamedTuple

from ottla.host.ports import Disk, Entropy
from ottla.protocol.ids import Offset, TopicPartition
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.files.checkpoint_file import CheckpointDamaged
from ottla.server.core.log.files.segment_files import (
    LOG,
    OFFSET_INDEX,
    REBUILDING,
    SEGMENT_SUFFIXES,
    TIME_INDEX,
    TRANSACTION_CHECKSUM,
    file_name,
    offset_of,
)
from ottla.server.core.log.leader_epochs import FILE_NAME as EPOCHS_FILE
from ottla.server.core.log.leader_epochs import UNDEFINED_EPOCH, LeaderEpochs
from ottla.server.core.log.loading.leftovers import clear_leftovers
from ottla.server.core.log.loading.recovery import recover_segment
from ottla.server.core.log.loading.transaction_indexes import DamagedTransactionIndex, check_transaction_index
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.producers.producer_log import ProducerLog
from ottla.server.core.log.producers.snapshots import ProducerSnapshots
from ottla.server.core.log.producers.state import ProducerState
from ottla.server.core.log.segments.partition_directory import PartitionDirectory
from ottla.server.core.log.segments.segment import Segment
from ottla.server.core.log.segments.segments import Segments
from ottla.server.core.log.truncation import truncate_durably
from ottla.server.core.state_machine.now import Now

_HEADERS_PER_STEP = 1000
_EPOCH_MAX = 2**31 - 1
_OFFSET_MAX = 2**63 - 1


class RecoveringSegment(NamedTuple):
    """Recovery has started on a segment. `remaining` counts the segments left, including this one."""

    base_offset: int
    remaining: int


class TruncatedSegment(NamedTuple):
    """Corrupt bytes were cut from a segment. Crash recovery also removes all later segments."""

    base_offset: int
    lost_bytes: int
    end_offset: int


class RebuiltIndexes(NamedTuple):
    """A segment's indexes were missing or corrupt, and have been rebuilt."""

    base_offset: int


class RebuiltEpochs(NamedTuple):
    """The leader epoch checkpoint was corrupt, and is being rebuilt from the batches."""

    damage: str


class DeletedAllSegments(NamedTuple):
    """The log ended before its checkpointed start offset, so it has been emptied."""

    log_end_offset: int
    log_start_offset: int


LoadingStep = (
    RecoveringSegment
    | TruncatedSegment
    | RebuiltIndexes
    | RebuiltEpochs
    | DamagedTransactionIndex
    | DeletedAllSegments
)
LoadingSteps = Generator[LoadingStep | None, None, PartitionLog]


def open_log(
    disk: Disk,
    directory: str,
    partition: TopicPartition,
    config: LogConfig,
    *,
    entropy: Entropy,
    now: Now,
    clean: bool,
    log_start_offset: int = 0,
    recovery_point: int = 0,
    high_watermark: int = 0,
    has_gaps: bool = True,
) -> LoadingSteps:
    """Open the log in `directory` and return it, yielding a LoadingStep or None after each short step.

    `clean` is true if the log directory was shut down cleanly. `log_start_offset`, `recovery_point` and
    `high_watermark` come from the checkpoint files. `has_gaps` means that compaction may have left gaps in
    the offsets; if it is false, recovery truncates the log at the first gap. Raises SegmentOverflow,
    CorruptBatch or OSError.
    """
    partition_dir = PartitionDirectory(disk, directory, entropy)
    names = disk.list(directory)
    if clear_leftovers(partition_dir, names):
        names = disk.list(directory)

    loader = _LogLoader(
        partition_dir,
        names,
        partition,
        config,
        now,
        clean=clean,
        log_start=log_start_offset,
        recovery_point=recovery_point,
        high_watermark=high_watermark,
        has_gaps=has_gaps,
    )
    return (yield from loader.run())


class _LogLoader:
    """Loads one log, and holds the intermediate state while doing so."""

    def __init__(
        self,
        partition_dir: PartitionDirectory,
        names: Sequence[str],
        partition: TopicPartition,
        config: LogConfig,
        now: Now,
        *,
        clean: bool,
        log_start: int,
        recovery_point: int,
        high_watermark: int,
        has_gaps: bool,
    ) -> None:
        self._partition_dir = partition_dir
        self._names = names
        self._partition = partition
        self._config = config
        self._now = now
        self._clean = clean
        self._log_start = log_start
        self._recovery_point = recovery_point

        bases = [offset_of(name) or 0 for name in names if name.endswith(LOG)]
        self._recover_from = max((base for base in bases if base <= recovery_point), default=0)
        """The base offset of the first segment that recovery reads."""
        self._has_gaps = has_gaps
        self._first_gap: Offset | None = None

        self._segments = Segments()
        self._epochs = LeaderEpochs(partition_dir.disk, f"{partition_dir.path}/{EPOCHS_FILE}")
        self._snapshots = ProducerSnapshots(partition_dir)
        self._producers = ProducerLog(ProducerState(partition, high_watermark), self._snapshots)
        """The producer state for the part of the log that has been read so far."""

    def run(self) -> LoadingSteps:
        self._snapshots.find(self._names)
        yield from self._load_epochs()
        yield from self._load_segments()
        yield from self._check_transaction_indexes()

        if self._clean and len(self._segments) and not self._segments.active.is_complete():
            # The file was truncated after the shutdown, for example by an incomplete copy.
            self._clean = False
        if not self._clean:
            yield from self._recover()

        end = self._segments.active.next_offset() if len(self._segments) else -1
        if end < self._log_start:
            yield from self._restart_empty(end)
            end = self._log_start

        active = self._segments.active
        active.update_index_room()
        first_base_offset = self._segments.first.base_offset
        start = (
            self._log_start if self._config.remote_storage_enable else max(self._log_start, first_base_offset)
        )
        self._check_last_offset(start, end)
        yield from self._read_epochs(start, end)
        self._epochs.settle(start, end)

        self._remove_stray_snapshots()
        yield from self._load_producers(start, end)
        self._producers.state.unreplicated.truncate_to(end)  # a power cut can remove committed records

        for segment in self._segments:
            if segment is not active:
                segment.release_indexes()

        assert self._first_gap is None or start <= self._first_gap < end, "records follow a gap"
        return PartitionLog(
            self._partition_dir,
            self._partition,
            self._config,
            segments=self._segments,
            epochs=self._epochs,
            producers=self._producers,
            log_start_offset=start,
            log_end_offset=end,
            recovery_point=end if self._clean else min(self._recovery_point, end),
            changed=not self._clean,
            first_gap=self._first_gap,
        )

    def _check_last_offset(self, start: int, end: int) -> None:
        """Distrust a last batch that follows a gap, because no checksum covers its offset.

        A flipped bit there moves the log end, and a follower would then never copy the records in between.
        """
        if self._has_gaps and not self._config.compacts and self._first_gap is None:
            with suppress(CorruptBatch):  # a later read will report the corruption
                gap = self._segments.active.gap_before_last_batch()
                if gap is not None and start <= gap < end:
                    self._first_gap = Offset(gap)

    def _load_epochs(self) -> Generator[LoadingStep, None, None]:
        assert not len(self._segments), "epochs are loaded before the recovery of segments adds to them"
        if EPOCHS_FILE in self._names:
            try:
                self._epochs = LeaderEpochs.load(self._partition_dir.disk, self._epochs.path)
            except CheckpointDamaged as damage:
                yield RebuiltEpochs(str(damage))
                self._partition_dir.disk.remove(self._epochs.path)

    def _read_epochs(self, start: int, end: int) -> Generator[None, None, None]:
        """Look for epochs that predate the epoch file's first entry, in segments that recovery skipped.

        Epochs can be missing if the file was lost, or if a crash moved the log start offset back to its
        checkpoint. Nothing is missing if the earlier messages have no epochs, or if epoch numbering restarted
        at the first entry.
        """
        epoch_max, known_from = next(iter(self._epochs.entries()), (_EPOCH_MAX, end))
        known_from = min(known_from, end)

        segments = self._segments.between(start, known_from) if start < known_from else []
        with suppress(CorruptBatch):
            if not 0 <= _epoch_before(known_from, segments) <= epoch_max:
                return

        for segment in segments:
            if self._is_unflushed(segment.base_offset):
                return
            with suppress(CorruptBatch):  # a later read will report the corruption
                for count, (_, header) in enumerate(segment.batches_from(0)):
                    if header.base_offset >= known_from:
                        return
                    if 0 <= header.leader_epoch <= epoch_max:
                        self._epochs.observe(header.leader_epoch, header.base_offset, header.last_offset)
                    if count % _HEADERS_PER_STEP == 0:
                        yield

    def _load_segments(self) -> Generator[LoadingStep | None, None, None]:
        assert not len(self._segments), "segments are loaded once"

        existing = set(self._names)
        # This producer state is only used to rebuild indexes. Later snapshots are kept, because they cover
        # batches that compaction has since removed.
        producers = ProducerLog(ProducerState(self._partition, high_watermark=_OFFSET_MAX), self._snapshots)

        for name in self._names:
            base = offset_of(name)
            if base is None or not name.endswith((*SEGMENT_SUFFIXES, REBUILDING)):
                continue

            if not name.endswith(LOG):
                if file_name(base, LOG) not in existing or (
                    name.endswith(REBUILDING) and self._is_unflushed(base)
                ):
                    # An index is useless without its log, and a segment that will be recovered anyway doesn't
                    # need a `.rebuilding` marker.
                    self._partition_dir.disk.remove(f"{self._partition_dir.path}/{name}")
                continue

            segment = self._trusted_segment(base, existing)
            if segment is None:
                segment = yield from self._rebuild_indexes(base, producers)
            self._segments.add(segment)

    def _check_transaction_indexes(self) -> Generator[LoadingStep | None, None, None]:
        """Check the segments that recovery won't read. Those without aborts cost no disk access."""
        with_checksum = {offset_of(name) for name in self._names if name.endswith(TRANSACTION_CHECKSUM)}
        for segment in self._segments:
            has_aborts = segment.transactions.file is not None or segment.base_offset in with_checksum
            if has_aborts and not self._is_unflushed(segment.base_offset):
                yield from check_transaction_index(
                    self._partition_dir.disk, self._segments, segment, self._producers
                )

    def _is_unflushed(self, base: int) -> bool:
        return not self._clean and base >= self._recover_from

    def _trusted_segment(self, base: int, names: set[str]) -> Segment | None:
        """Open a segment, or return None if its indexes are missing or corrupt and must be rebuilt."""
        unflushed = self._is_unflushed(base)
        complete = {file_name(base, OFFSET_INDEX), file_name(base, TIME_INDEX)} <= names
        if not unflushed and (not complete or file_name(base, REBUILDING) in names):
            return None
        segment = self._partition_dir.open_segment(base, self._config, self._now)
        return segment if unflushed or _has_valid_indexes(segment) else None

    def _rebuild_indexes(
        self, base: int, producers: ProducerLog
    ) -> Generator[LoadingStep | None, None, Segment]:
        """Open a segment and rebuild its indexes.

        An incomplete index looks valid, so a marker file is kept in place until the indexes are synced.
        """
        yield RebuiltIndexes(base)

        disk = self._partition_dir.disk
        mark = self._partition_dir.file(base, REBUILDING)
        disk.open(mark).close()
        disk.sync_dir(self._partition_dir.path)

        segment = self._partition_dir.open_segment(base, self._config, self._now)
        for _ in producers.replay(self._segments, self._log_start, base):
            yield None
        if lost := (yield from recover_segment(segment, producers, self._epochs)):
            yield TruncatedSegment(base, lost, segment.next_offset())

        segment.become_inactive()
        segment.release_indexes()
        self._sync(segment)
        disk.remove(mark)
        return segment

    def _sync(self, segment: Segment) -> None:
        for file in segment.files:
            file.sync()
        self._partition_dir.disk.sync_dir(self._partition_dir.path)

    def _recover(self) -> Generator[LoadingStep | None, None, None]:
        """Recover every segment that may not have been fully flushed."""
        if not len(self._segments):
            return

        unflushed = self._segments.between(self._recover_from, self._segments.active.offset_max)
        for done, segment in enumerate(unflushed, 1):
            yield RecoveringSegment(segment.base_offset, len(unflushed) - done + 1)
            lost = yield from self._recover_segment(segment)

            later = unflushed[done:]
            end = segment.next_offset()
            is_before_gap = bool(later) and end < later[0].base_offset
            if lost or (is_before_gap and not self._has_gaps):
                yield TruncatedSegment(segment.base_offset, lost, end)
                # Remove the later segments first, so that a crash before the truncation doesn't leave a gap.
                self._discard(later)
                self._partition_dir.disk.sync_dir(self._partition_dir.path)  # the file may be a new copy
                truncate_durably(segment.file, segment.size)
                segment.become_inactive()
                assert self._segments.active is segment, "the log ends where its first damage was"
                return

            segment.become_inactive()
            segment.release_indexes()
            if is_before_gap and self._first_gap is None and later[0].base_offset > self._log_start:
                self._first_gap = Offset(max(end, self._log_start))

    def _recover_segment(self, segment: Segment) -> Generator[None, None, int]:
        """Rebuild the producer state as of the segment's start, then call `recover_segment`."""
        yield from self._producers.rebuild(self._segments, self._log_start, segment.base_offset)
        following = self._segments.higher(segment.base_offset)
        next_base = None if following is None else following.base_offset
        lost = yield from recover_segment(segment, self._producers, self._epochs, next_base)
        self._producers.take_snapshot()
        return lost

    def _load_producers(self, start: int, end: int) -> Generator[None, None, None]:
        """Rebuild the producer state as of the end of the log.

        If the snapshots from a clean shutdown are missing, this has to read every batch, and corruption in
        those batches must not prevent startup. We also take a snapshot at the active segment, so that a later
        truncation doesn't have to read all the batches again.
        """
        offsets = [end]
        if self._clean and self._snapshots.latest is None:
            start = end
            offsets = sorted({self._segments.active.base_offset, end})
        for offset in offsets:
            yield from self._producers.rebuild(self._segments, start, offset)

    def _restart_empty(self, end: int) -> Generator[LoadingStep, None, None]:
        """Empty the log and restart it at the checkpointed start offset, which is beyond the log's `end`."""
        if len(self._segments):
            yield DeletedAllSegments(end, self._log_start)
            self._discard(list(self._segments))
            self._epochs.clear()
            self._snapshots.remove_all()
        self._segments.add(self._partition_dir.new_segment(self._log_start, self._config, self._now))
        assert len(self._segments) == 1, "an empty log has one segment"

    def _discard(self, to_delete: list[Segment]) -> None:
        for segment in reversed(to_delete):
            assert segment in self._segments, "only segments of this log are deleted"
            self._segments.remove(segment)
            self._snapshots.remove(segment.base_offset)
            self._partition_dir.discard(segment, self._config, self._now)
        self._partition_dir.remove_discarded()

    def _remove_stray_snapshots(self) -> None:
        """Remove snapshots without a matching segment, except the latest one and the latest committed one."""
        bases = set(self._segments.base_offsets)
        strays = [offset for offset in self._snapshots.offsets if offset not in bases]
        recent = [offset for offset in strays if offset > self._segments.active.base_offset]
        committed = [
            offset for offset in recent if offset <= self._producers.state.unreplicated.high_watermark
        ]

        for offset in strays:
            if offset not in recent[-1:] + committed[-1:]:
                self._snapshots.remove(offset)


def _epoch_before(offset: int, segments: Sequence[Segment]) -> int:
    """Return the leader epoch of the last batch that starts before `offset`. Raises CorruptBatch."""
    for segment in reversed(segments):
        headers = (header for _, header in segment.batches_from(segment.index.lookup(offset - 1)))
        if earlier := list(takewhile(lambda header: header.base_offset < offset, headers)):
            return earlier[-1].leader_epoch
    return UNDEFINED_EPOCH


def _has_valid_indexes(segment: Segment) -> bool:
    return segment.index.file.size() % 8 == 0 and segment.time_index.file.size() % 12 == 0
