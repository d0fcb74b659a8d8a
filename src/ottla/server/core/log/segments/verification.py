"""Verifies batches before they are sent, because many clients don't check them.

A batch's checksum covers everything except its base offset, length, leader epoch and magic. A wrong length or
magic makes the checksum fail too. A wrong base offset would make the consumer skip records, so a batch must
also lie between its neighbours. That misses a batch that has moved within a gap left by compaction. A
consumer that commits an epoch from the future waits for it forever, so the epoch must be a possible one.

Verifying a batch needs its bytes, which a fetch otherwise never reads. Batches that were validated on their
way into the log a moment ago are therefore trusted, so a reader that keeps up costs nothing. A follower
checks the checksums itself, but it can't tell its leader about the damage, so its fetches are verified too.
"""

from contextlib import suppress
from struct import Struct
from typing import Final, NamedTuple

from ottla.protocol.ids import Offset
from ottla.protocol.records.batch import (
    ATTRIBUTES_AT,
    HEADER_SIZE,
    LOG_OVERHEAD,
    MAGIC,
    BatchHeader,
    validate,
)
from ottla.protocol.records.crc32c import crc32c
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.core.log.leader_epochs import UNDEFINED_EPOCH
from ottla.server.core.log.segments.read_plan import Slice
from ottla.server.core.log.segments.segment import BatchAt, Segment
from ottla.server.core.log.segments.segments import ReadableSegments

_BATCHES_PER_FETCH: Final = 16_000
"""About ten milliseconds of work. A mebibyte can hold 15,000 batches."""
_BATCHES_PER_PARTITION_MIN: Final = 64
_TRUSTED_MS: Final = 60_000
_BLOCK_BYTES: Final = 1024 * 1024
_read_fields = Struct(">qiibI2xi").unpack_from
"""Reads a batch's base offset, length, leader epoch, magic, checksum and last offset delta."""
_read_base_offset = Struct(">q").unpack_from


class RecentAppends:
    """Tracks which offsets this process has appended within the last minute.

    It remembers where the log ended at two moments, at least half a minute apart. Records therefore count as
    recent for 30 to 60 seconds, and most appends only compare the time with `next_mark_ms`.
    """

    __slots__ = ("_newer_start", "_newer_until_ms", "_older_start", "_older_until_ms", "next_mark_ms")

    def __init__(self) -> None:
        # The records from each start onwards are recent until the matching monotonic time.
        self._older_start = self._newer_start = 0
        self._older_until_ms = self._newer_until_ms = self.next_mark_ms = -(2**63)

    def mark(self, log_end: int, now_ms: int) -> None:
        self._older_start, self._older_until_ms = self._newer_start, self._newer_until_ms
        self._newer_start, self._newer_until_ms = log_end, now_ms + _TRUSTED_MS
        self.next_mark_ms = now_ms + _TRUSTED_MS // 2

    def include(self, offset: int, now_ms: int) -> bool:
        """Return whether all records from `offset` onwards are recent."""
        if self._newer_start <= offset and now_ms < self._newer_until_ms:
            return True
        return self._older_start <= offset and now_ms < self._older_until_ms


class Verified(NamedTuple):
    """The intact batches at the start of a slice."""

    slice: Slice
    batch_count: int


def batches_per_partition(partition_count: int) -> int:
    """Return how many batches a fetch may verify in each partition, so that other clients don't wait."""
    return max(_BATCHES_PER_PARTITION_MIN, _BATCHES_PER_FETCH // partition_count)


def verify(
    segments: ReadableSegments, found: Slice, start: Offset, log_end: int, latest_epoch: int, batches_max: int
) -> Verified:
    """Shorten `found`, the result of a read at `start`, to at most `batches_max` intact batches.

    Raises CorruptBatch if the batch at `start` is damaged. May also raise ColdRead or OSError.
    """
    segment = found.segment
    first = segment.batch_at(found.position)
    next_offset: int = start
    if (
        first is None
        or first.header.base_offset != start
        or _overlaps_next(segments, segment, first, log_end)
    ):
        next_offset = _verify_search(segments, start)

    position = block_start = found.position
    end = position + found.length
    block = memoryview(b"")
    count = 0
    try:
        while position < end and count < batches_max:
            batch = segment.batch_at(position) if count else first
            if batch is None:
                raise _corrupt(segment, position, "Found an incomplete batch")
            if position + batch.header.size > block_start + len(block):
                wanted = min(_BLOCK_BYTES, end - position, (batches_max - count) * batch.header.size)
                block = memoryview(segment.file.read(position, max(wanted, batch.header.size)))
                block_start = position

            _verify_checksum(segment, batch, block[position - block_start :])
            _verify_offsets(segments, segment, batch, next_offset, log_end)
            _verify_epoch(segment, batch, latest_epoch)
            position += batch.header.size
            size, next_offset, more = _intact_run(
                block[position - block_start :], batch.header, batches_max - count - 1
            )
            position += size
            count += 1 + more
    except CorruptBatch:
        if not count:
            raise

    if position >= end:
        return Verified(found, count)
    segment.cache_position(next_offset, position)
    return Verified(Slice(segment, found.position, position - found.position, Offset(next_offset)), count)


def _intact_run(data: memoryview, previous: BatchHeader, batches_max: int) -> tuple[int, int, int]:
    """Return the size, end offset and number of the batches at the start of `data` that are clearly intact.

    This is the hot loop for small batches. It stops at any batch that needs a closer look.
    """
    size = len(data)
    next_offset, verified_epoch = previous.last_offset + 1, previous.leader_epoch
    at = count = 0
    while (header_end := at + HEADER_SIZE) <= size and count < batches_max:
        base, length, epoch, magic, crc, delta = _read_fields(data, at)
        end = at + LOG_OVERHEAD + length
        if magic != MAGIC or not header_end <= end <= size or crc != crc32c(data[at + ATTRIBUTES_AT : end]):
            break
        if epoch != verified_epoch:
            break
        if base != next_offset and not (
            end + LOG_OVERHEAD <= size and next_offset < base < _read_base_offset(data, end)[0] - delta
        ):
            break

        next_offset = base + delta + 1
        at = end
        count += 1
    return at, next_offset, count


def _verify_search(segments: ReadableSegments, start: int) -> int:
    """Check that the search for `start` didn't pass a damaged batch that really contains that offset.

    Returns the offset after the last batch that the search passed.
    """
    segment = segments.floor(start) or segments.first
    indexed = segment.index.lookup(start - 1)
    next_offset = segment.base_offset
    passed = None

    for batch in segment.batches_from(indexed):
        if batch.header.base_offset < next_offset:
            raise _misplaced(segment, batch)
        if batch.header.last_offset >= start:
            if batch.header.base_offset <= start:
                return next_offset
            if indexed and passed is None:
                raise _corrupt(segment, indexed, f"The offset index skips offset {start}")
            break
        next_offset = batch.header.last_offset + 1
        passed = batch
    else:
        # Compaction also leaves a gap after a segment, but it rewrites the indexes too.
        if not segment.is_complete():
            raise _corrupt(segment, segment.size, f"The segment has lost the records from offset {start}")

    if passed is not None:  # its last offset may be the damaged field
        _verify_checksum(segment, passed, memoryview(segment.file.read(passed.position, passed.header.size)))
    return next_offset


def _verify_checksum(segment: Segment, batch: BatchAt, data: memoryview) -> None:
    try:
        validate(data, 0, batch.header)
    except CorruptBatch as damage:
        raise _corrupt(segment, batch.position, str(damage)) from None


def _verify_offsets(
    segments: ReadableSegments, segment: Segment, batch: BatchAt, next_offset: int, log_end: int
) -> None:
    """Check that a batch starts at `next_offset`, or else lies between that offset and the next batch."""
    base = batch.header.base_offset
    if base < next_offset or (base > next_offset and _overlaps_next(segments, segment, batch, log_end)):
        raise _misplaced(segment, batch)


def _overlaps_next(segments: ReadableSegments, segment: Segment, batch: BatchAt, log_end: int) -> bool:
    position, header = batch
    following_segment = segments.higher(segment.base_offset)
    limit = log_end if following_segment is None else following_segment.base_offset
    with suppress(CorruptBatch):  # a later read will report the following batch
        if following := segment.batch_at(position + header.size):
            limit = following.header.base_offset
    return header.last_offset >= limit


def _verify_epoch(segment: Segment, batch: BatchAt, latest_epoch: int) -> None:
    epoch = batch.header.leader_epoch
    if latest_epoch != UNDEFINED_EPOCH and not UNDEFINED_EPOCH <= epoch <= latest_epoch:
        raise _corrupt(segment, batch.position, f"Found the impossible leader epoch {epoch}")


def _misplaced(segment: Segment, batch: BatchAt) -> CorruptBatch:
    return _corrupt(segment, batch.position, f"Found the out-of-order offset {batch.header.base_offset}")


def _corrupt(segment: Segment, position: int, reason: str) -> CorruptBatch:
    return CorruptBatch(f"{reason} at position {position} in file {segment.file.path}")
