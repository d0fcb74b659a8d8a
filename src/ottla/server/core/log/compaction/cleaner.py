"""Log compaction: retains at least the last record for every key (`Cleaner`).

A round first reads the dirty part of the log, and maps each key to its latest offset. It then copies the
segments up to that point without the superseded records, merging small neighbours. The round runs in short
steps, and between any two of them the log may be truncated or the node may crash.

Invariants:

- Retained records keep their offsets. Aborted records aren't mapped, so they never supersede a value.
- New files are written as `.cleaned`, synced, and renamed to `.swap` before they replace the old ones. A
  crash therefore leaves either the old segments or the new ones (see `loading/leftovers.py`).
- The round is aborted if, during a pause, the log was truncated or the segments being read were deleted.
- Every batch is validated before it is copied, because rewriting a corrupt batch would give it a valid
  checksum.

For example, offsets 0 to 3 have the keys A, B, A and B, and offset 3 was aborted. The map is {A: 2, B: 1}, so
records 1 and 2 remain. Mapping every record would remove B's only committed value.

It isn't enough to check the log once at the start. If the log were truncated to offset 2 during the round,
the swap would bring back record 2. It would also drop record 0, which is now A's latest value.
"""

from collections.abc import Callable, Generator, Iterator, Sequence
from functools import partial
from math import inf
from typing import Any, NamedTuple, TypeVar

from ottla.host.ports import File
from ottla.protocol.records.batch import LOG_OVERHEAD, BatchHeader, batch_size, batches, read_header, validate
from ottla.protocol.records.control import end_transaction
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.records.records import iter_span_chunks, record_bytes
from ottla.protocol.records.work import INLINE_STEPS, Job, WorkBudget, run_or_offload
from ottla.server.core.log.compaction.batch_filter import BatchFilter
from ottla.server.core.log.compaction.cleanable import Cleanable
from ottla.server.core.log.compaction.cleaned_transactions import CleanedTransactions
from ottla.server.core.log.compaction.offset_map import OffsetMap
from ottla.server.core.log.files.disk_waits import DiskSteps, DiskWait, read_when_cached
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.segments.segment import RELATIVE_OFFSET_MAX, BatchSummary, Segment, summary_of
from ottla.server.core.log.step_sizes import DEFAULT_STEP_SIZES, StepSizes
from ottla.server.core.state_machine.now import Now

T = TypeVar("T")
_CHUNK_BYTES = 256 * 1024
_RECORDS_PER_BATCH = 16
"""A step's size is given in records, so batches and bytes are counted as an equivalent number of records."""
_BYTES_PER_RECORD = 1024
_ABORTS_AHEAD_OFFSETS = 4000
"""How far ahead to look up aborted transactions, since a whole segment may contain too many for one step."""


class Cleaned(NamedTuple):
    """The result of a round. The next round starts at `end_offset`."""

    start_offset: int
    end_offset: int
    bytes_read: int
    bytes_written: int
    records_read: int
    records_written: int
    invalid_records: int


class CleaningAborted(Exception):
    """The log was truncated or deleted during a compaction round. The round has changed nothing."""


class NoRoomToClean(Exception):
    """There isn't enough disk space for a cleaned segment. The original segments are kept."""


Pause = Sequence[File] | Job[Any] | None
Cleaning = Generator[Pause, None, Cleaned]


def clean(
    cleanable: Cleanable,
    offsets: OffsetMap,
    now: Now,
    on_io: Callable[[int], None] = lambda size: None,
    room_bytes: Callable[[], float] = lambda: inf,
    step_sizes: StepSizes = DEFAULT_STEP_SIZES,
) -> Cleaning:
    """Compact a log in short steps.

    Each step yields None, a job for a worker thread, or a list of files that must be synced (along with their
    directory) before the next step.

    `on_io` is called with the size in bytes of each read and write. `room_bytes` returns the size to which
    the segment being written may grow.

    On CleaningAborted, NoRoomToClean, CorruptBatch, IndexDamaged, InvalidRecord or OSError, the partly
    written segment is discarded and the exception propagates.
    """
    return (yield from _Round(cleanable, offsets, now, on_io, room_bytes, step_sizes).run())


class _Round:
    """A single round of compaction on one log."""

    def __init__(
        self,
        cleanable: Cleanable,
        offsets: OffsetMap,
        now: Now,
        on_io: Callable[[int], None],
        room_bytes: Callable[[], float],
        step_sizes: StepSizes,
    ) -> None:
        self._on_io = on_io
        self._room_bytes = room_bytes
        self._step_records = step_sizes.cleaned_records
        self._cleanable = cleanable
        self._log = cleanable.log
        self._offsets = offsets
        self._now = now
        self._truncations = self._log.truncations
        self._transactions = CleanedTransactions()
        self._allowance = WorkBudget()
        self._buffer = memoryview(bytearray())
        self._bytes_read = self._bytes_written = self._records_read = self._records_written = 0
        self._filter = BatchFilter(
            offsets,
            self._transactions,
            {producer.producer_id: producer for producer in self._log.producers()},
            end_offset=cleanable.first_uncleanable_offset,
            now_ms=now.wall_ms,
            delete_retention_ms=self._log.config.delete_retention_ms,
            is_fully_replicated=cleanable.is_fully_replicated,
        )

    def run(self) -> Cleaning:
        # A damaged transaction index would make this round remove committed records, or keep aborted ones.
        for segment in self._log.segments:
            if segment.transactions.size:
                yield from self._when_cached([segment], segment.transactions.verify)
                yield from self._pause(segment)

        yield from self._map_keys()
        end = self._offsets.latest_offset + 1

        groups = partial(group_segments, self._log, end, self._cleanable.first_uncleanable_offset)
        for group in (yield from self._when_cached([], groups)):
            yield from self._clean_group(group)

        return Cleaned(
            self._cleanable.first_dirty_offset,
            end,
            self._bytes_read,
            self._bytes_written,
            self._records_read,
            self._records_written,
            self._filter.invalid_records,
        )

    # Building the offset map

    def _map_keys(self) -> Iterator[Pause]:
        start = self._cleanable.first_dirty_offset
        end = self._cleanable.first_uncleanable_offset
        self._offsets.advance_to(start - 1)

        transactions = CleanedTransactions()
        for segment in self._log.segments.between(start, end):
            following = self._log.segments.higher(segment.base_offset)
            bound = end if following is None else min(end, following.base_offset)
            yield from self._map_segment(segment, start, transactions)
            assert self._offsets.latest_offset < bound, "the keys of later segments are not mapped yet"
            self._check_unchanged([segment])

            if self._offsets.is_full:
                return
            # Any offsets that are missing from the end of the segment count as read.
            self._offsets.advance_to(bound - 1)

    def _map_segment(
        self, segment: Segment, start: int, transactions: CleanedTransactions
    ) -> Iterator[Pause]:
        position = yield from self._when_cached([segment], partial(segment.index.lookup, start))
        for batch in self._batches(segment, position, transactions):
            if isinstance(batch, DiskWait):
                yield batch
                continue

            data, header = batch
            if header.is_control:
                transactions.can_discard_marker(header, end_transaction(data, 0, header))
            elif not transactions.can_discard_data(header):
                yield from run_or_offload(self._allowance, partial(self._map_batch, data, header))

            if header.last_offset >= start:
                self._offsets.advance_to(header.last_offset)
            if self._offsets.is_full:
                return
            if self._is_step_over:
                yield from self._pause(segment)

    def _map_batch(self, data: memoryview, header: BatchHeader, allowance: WorkBudget) -> None:
        content = record_bytes(data, 0, header, allowance)
        offset = header.base_offset - 1
        for spans in iter_span_chunks(content, header.record_count):
            offset = self._offsets.put_all(content, spans, header, offset)

    # Copying the segments

    def _clean_group(self, group: Sequence[Segment]) -> Iterator[Pause]:
        log = self._log
        yield from log.changes.finished()  # an aborted round may have left files with the same names
        self._check_unchanged(group)

        cleaned = log.new_cleaned_segment(group[0].base_offset, self._now)
        self._transactions.index = cleaned.transactions
        try:
            for segment in group:
                yield from self._copy_segment(segment, cleaned)
            cleaned.become_inactive()
            if cleaned.size == 0:
                # Apache Kafka treats an empty segment's modification time as its largest timestamp, so a
                # lookup for an earlier time would stop at this segment and find nothing.
                cleaned.file.set_modified(0)
            else:  # otherwise each round would count as a write, and postpone retention
                cleaned.file.set_modified(max(segment.last_write_ms for segment in group if segment.size))

            # Sync before the swap, since recovery trusts `.swap` files. The log can change during the sync,
            # so check the log again afterwards, and don't yield between that check and the swap.
            yield cleaned.files
            self._check_unchanged(group)
        except BaseException:
            log.discard_cleaned(cleaned)
            raise

        log.replace_segments(group, cleaned, self._now)
        yield from log.changes.finished()
        self._check_unchanged([])

    def _copy_segment(self, segment: Segment, cleaned: Segment) -> Iterator[Pause]:
        chunk = bytearray()
        summaries = list[BatchSummary]()
        for batch in self._batches(segment, 0, self._transactions):
            if isinstance(batch, DiskWait):
                yield batch
                continue

            data, header = batch
            self._bytes_read += header.size
            self._records_read += header.record_count
            kept = yield from self._filter.apply(data, header, self._allowance)
            if kept is not None:
                summaries.append(summary_of(header if kept.data is data else read_header(kept.data)))
                assert summaries[-1][1] == header.last_offset, "compaction retains offsets"
                chunk += memoryview(kept.data)
                self._records_written += kept.records

            if len(chunk) >= _CHUNK_BYTES or self._is_step_over:
                yield from self._pause(segment)
                self._write(cleaned, chunk, summaries)
                chunk = bytearray()
                summaries = []

        yield from self._pause(segment)
        self._write(cleaned, chunk, summaries)

    def _write(self, cleaned: Segment, chunk: bytearray, summaries: list[BatchSummary]) -> None:
        assert bool(chunk) == bool(summaries), "each batch that is kept has a summary"
        if cleaned.size + len(chunk) > self._room_bytes():
            raise NoRoomToClean
        if summaries:
            cleaned.append_run([chunk], summaries)
            self._bytes_written += len(chunk)
            self._on_io(len(chunk))

    def _end_of(self, segment: Segment) -> int:
        """Return an offset that is past every record in `segment`."""
        following = self._log.segments.higher(segment.base_offset)
        return segment.next_offset() if following is None else following.base_offset

    # Pausing between steps

    @property
    def _is_step_over(self) -> bool:
        return INLINE_STEPS - self._allowance.steps >= self._step_records

    def _pause(self, segment: Segment) -> Iterator[None]:
        yield
        self._allowance.renew()
        self._check_unchanged([segment])

    def _when_cached(self, group: Sequence[Segment], read: Callable[[], T]) -> DiskSteps[T]:
        def read_if_unchanged() -> T:
            self._check_unchanged(group)
            return read()

        return read_when_cached(self._log.cache_only, read_if_unchanged)

    def _check_unchanged(self, group: Sequence[Segment]) -> None:
        """Raise CleaningAborted if the segments were truncated or deleted."""
        log = self._log
        has_segments = all(segment in log.segments for segment in group)
        if log.is_deleted or log.truncations != self._truncations or not has_segments:
            raise CleaningAborted(f"The segments of {log.partition} changed during compaction")

    def _batches(
        self, segment: Segment, position: int, transactions: CleanedTransactions
    ) -> Iterator[tuple[memoryview, BatchHeader] | DiskWait]:
        """Validate and yield each batch, so that a corrupt batch is never rewritten with a new checksum.

        Each aborted transaction is added to `transactions` before its first batch is yielded.
        """
        size = LOG_OVERHEAD
        next_offset = segment.base_offset
        aborts_end = segment.base_offset
        end = self._end_of(segment)

        while position < segment.size:
            block = yield from self._when_cached([segment], partial(self._read, segment, position, size))
            read = 0
            for start, header in batches(block):
                data = block[start : start + header.size]
                validate(data, 0, header)
                if not next_offset <= header.base_offset <= header.last_offset < end:
                    raise CorruptBatch(  # the checksum does not cover the base offset
                        f"The batch at position {position + start} of {segment.file.path} has an invalid "
                        f"offset, {header.base_offset}"
                    )

                if header.last_offset >= aborts_end:
                    aborts_end = min(header.last_offset + _ABORTS_AHEAD_OFFSETS, end)
                    aborted = partial(self._log.segments.aborted_transactions, header.base_offset, aborts_end)
                    transactions.add_aborted((yield from self._when_cached([segment], aborted)))

                # Reading and checking a batch takes time even if its records are skipped.
                self._allowance.steps -= _RECORDS_PER_BATCH + header.size // _BYTES_PER_RECORD
                yield data, header
                read = start + header.size
                next_offset = header.last_offset + 1

            position += read
            size = batch_size(block, read) if len(block) - read >= LOG_OVERHEAD else LOG_OVERHEAD

    def _read(self, segment: Segment, position: int, first_size: int) -> memoryview:
        """Read at least the first batch (`first_size` bytes) and the next batch's length field.

        The result is only valid until the next call, which reuses the buffer. Allocating a new buffer would
        cost more than the read itself. Raises CorruptBatch.
        """
        size = min(max(first_size, _CHUNK_BYTES) + LOG_OVERHEAD, segment.size - position)
        if first_size <= size:
            if size > len(self._buffer):
                self._buffer = memoryview(bytearray(size))
            read = segment.file.read_into(position, self._buffer[:size])
            self._on_io(read)
            if first_size <= read:
                return self._buffer[:read]

        raise CorruptBatch(
            f"A batch of {first_size} bytes is truncated at position {position} of {segment.file.path}"
        )


def group_segments(log: PartitionLog, end: int, first_uncleanable: int) -> list[list[Segment]]:
    """Group adjacent segments below `end` that can be merged within the size, index and offset limits."""
    segments = log.segments.between(log.segments.first.base_offset, end)
    limits = (log.config.segment_bytes, log.config.segment_index_bytes, log.config.segment_index_bytes)

    groups: list[list[Segment]] = []
    totals = [0, 0, 0]
    for number, segment in enumerate(segments):
        next_base = segments[number + 1].base_offset if number + 1 < len(segments) else first_uncleanable
        # Counting an index's entries would load the index, so use its file size, which is exact for a closed
        # segment.
        sizes = [segment.size, segment.index.file.size(), segment.time_index.file.size()]
        totals = [total + size for total, size in zip(totals, sizes, strict=True)]

        if (
            groups
            and all(total <= limit for total, limit in zip(totals, limits, strict=True))
            and (segment.size == 0 or next_base - 1 - groups[-1][0].base_offset <= RELATIVE_OFFSET_MAX)
        ):
            groups[-1].append(segment)
        else:
            groups.append([segment])
            totals = sizes
    return groups
