"""Tests that a verified read never returns a damaged batch or skips one, whichever bit is flipped."""

from collections.abc import Iterator
from itertools import product

import pytest

from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.protocol.records.batch import HEADER_SIZE, batches, read_header, set_offset_and_epoch
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.segments.verification import RecentAppends
from tests.server.core.log.a_log import a_batch, a_log, at, put
from tests.server.core.log.memory_disk import MemoryDisk

_DENSE = (0, 2, 4, 6, 8, 10, 12, 14)
_COMPACTED = (0, 2, 7, 9, 20, 22, 40, 42)
Batch = tuple[int, bytes]


def a_log_with(disk: MemoryDisk, base_offsets: tuple[int, ...]) -> PartitionLog:
    """Return a log of two segments, with two records per batch and an index entry for every other batch."""
    log = a_log(disk, index_interval_bytes=100)
    for number, base in enumerate(base_offsets):
        batch = a_batch(b"a%d" % base, b"b%d" % base, ms=base)
        set_offset_and_epoch(batch, read_header(batch), base, 0)
        log.append_as_follower(batch, LeaderEpoch(0), at())
        if number == 3:
            log.roll(at())
    return log


def consumed(log: PartitionLog, start: int, max_bytes: int, batches_max: int = 100) -> Iterator[Batch]:
    """Yield each batch's base offset and bytes, fetching as a consumer does."""
    offset = Offset(start)
    while offset < log.log_end_offset:
        found = log.read(offset, max_bytes, end_offset=log.log_end_offset, min_one_message=True)
        data = log.verify(found, offset, batches_max).slice.read()
        assert data, "a read returns a batch or an error"
        for position, header in batches(data):
            yield header.base_offset, data[position : position + header.size]
            offset = Offset(header.last_offset + 1)


def until_error(reader: Iterator[Batch]) -> list[Batch]:
    received = []
    with pytest.raises(CorruptBatch):  # noqa: PT012
        for batch in reader:
            received.append(batch)  # noqa: PERF402
    return received


def flips(disk: MemoryDisk, log: PartitionLog, number: int, skipped: range) -> Iterator[tuple[int, int]]:
    """Flip each bit of a batch in turn, and yield the byte and the bit while it is flipped."""
    segment, (position, header) = [(s, batch) for s in log.segments for batch in s.batches_from(0)][number]
    content = disk.files[segment.file.path]
    for byte, bit in product(range(header.size), range(8)):
        if byte not in skipped:
            for other in log.segments:
                other._positions.clear()  # as after a restart
            content[position + byte] ^= 1 << bit
            yield byte, bit
            content[position + byte] ^= 1 << bit


@pytest.mark.integration
@pytest.mark.parametrize("max_bytes", [1, 3 * HEADER_SIZE, 10_000])
@pytest.mark.parametrize("number", range(len(_DENSE)))
@pytest.mark.parametrize(("base_offsets", "skipped"), [(_DENSE, range(0)), (_COMPACTED, range(8))])
def test_a_consumer_gets_exactly_the_batches_before_a_flipped_bit(
    base_offsets: tuple[int, ...], skipped: range, number: int, max_bytes: int
) -> None:
    disk = MemoryDisk()
    log = a_log_with(disk, base_offsets)
    intact = list(consumed(log, 0, max_bytes))
    assert [base for base, _ in intact] == list(base_offsets)

    for flip in flips(disk, log, number, skipped):
        assert until_error(consumed(log, 0, max_bytes)) == intact[:number], flip
    for flip in flips(disk, log, number, skipped):
        assert until_error(consumed(log, base_offsets[number] + 1, max_bytes)) == [], flip


@pytest.mark.parametrize("batches_max", [1, 2, 100])
@pytest.mark.parametrize("base_offsets", [_DENSE, _COMPACTED])
def test_an_intact_log_can_be_read_from_every_offset(base_offsets: tuple[int, ...], batches_max: int) -> None:
    log = a_log_with(MemoryDisk(), base_offsets)
    for start in range(log.log_end_offset):
        expected = [base for base in base_offsets if base + 1 >= start]
        assert [base for base, _ in consumed(log, start, 10_000, batches_max)] == expected


def test_a_compacted_batch_that_jumps_past_its_neighbour_is_not_sent() -> None:
    disk = MemoryDisk()
    log = a_log_with(disk, _COMPACTED)
    for byte, _ in flips(disk, log, 2, range(7, 1_000)):
        assert [base for base, _ in until_error(consumed(log, 0, 10_000))] == [0, 2], byte


def test_an_index_entry_that_points_past_an_offset_is_reported_instead_of_skipping_records() -> None:
    log = a_log_with(MemoryDisk(), _DENSE)
    index = log.segments.active.index
    _, position = index.last
    index.clear()
    index.append(8, position)
    with pytest.raises(CorruptBatch, match="index skips offset 10"):
        list(consumed(log, 10, 10_000))


@pytest.mark.parametrize("base_offsets", [_DENSE, _COMPACTED])
def test_a_shortened_segment_is_reported_instead_of_skipping_records(base_offsets: tuple[int, ...]) -> None:
    disk = MemoryDisk()
    log = a_log_with(disk, base_offsets)
    segment = log.segments.first
    intact = list(consumed(log, 0, 10_000))
    ends = [position + header.size for position, header in segment.batches_from(0)]

    for size in reversed(range(1, segment.size)):
        del disk.files[segment.file.path][size:]
        segment.size = size  # as after a restart
        segment.release_indexes()
        assert until_error(consumed(log, 0, 10_000)) == intact[: sum(end <= size for end in ends)], size


def test_records_count_as_recent_for_at_least_half_a_minute_and_at_most_a_minute() -> None:
    log = a_log()
    for second in range(0, 300, 7):
        put(log, a_batch(b"x"), at(1_000 * second))
        for offset in range(log.log_end_offset):
            age_s = second - 7 * offset
            is_recent = log.recent_appends.include(offset, 1_000 * second)
            assert is_recent if age_s <= 30 else age_s < 60 or not is_recent


def test_records_that_an_earlier_process_wrote_are_never_recent() -> None:
    recent = RecentAppends()
    assert not recent.include(0, 0)
    recent.mark(10, 0)
    assert (recent.include(9, 0), recent.include(10, 0), recent.include(10, 60_000)) == (False, True, False)
