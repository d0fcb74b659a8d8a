"""Recovery reads a segment in large blocks and short steps, and checks the offsets of its batches."""

import pytest

from ottla.protocol.records.batch import HEADER_SIZE, read_header
from ottla.protocol.records.batch_builder import assemble
from ottla.server.core.log.leader_epochs import LeaderEpochs
from ottla.server.core.log.loading.recovery import SegmentOverflow, recover_segment
from ottla.server.core.log.producers.producer_log import ProducerLog
from ottla.server.core.log.producers.snapshots import ProducerSnapshots
from ottla.server.core.log.producers.state import ProducerState
from ottla.server.core.log.segments.partition_directory import PartitionDirectory
from ottla.server.core.log.segments.segment import RELATIVE_OFFSET_MAX, Segment
from tests.server.core.log.a_log import FOLDER, NAME, START_MS, a_batch, a_log, put
from tests.server.core.log.memory_disk import CountingEntropy
from tests.server.core.log.slow_disk import SlowDisk


def recover(disk: SlowDisk, segment: Segment) -> int:
    """Recover a log's first segment, and return the number of pauses."""
    snapshots = ProducerSnapshots(PartitionDirectory(disk, FOLDER, CountingEntropy()))
    producers = ProducerLog(ProducerState(NAME), snapshots)
    return len(list(recover_segment(segment, producers, LeaderEpochs(disk, f"{FOLDER}/epochs"))))


def a_segment(disk: SlowDisk, **fields: int) -> Segment:
    """Return a segment with one batch, whose header has these `fields` and a valid checksum."""
    segment = a_log(disk).segments.active
    batch = a_batch(b"x")
    segment.file.write(0, assemble(read_header(batch)._replace(**fields), batch[HEADER_SIZE:]))
    return segment


def test_a_large_segment_is_recovered_with_few_reads_and_regular_pauses() -> None:
    log = a_log(disk := SlowDisk())
    for epoch in range(300):
        put(log, a_batch(bytes(10_000)), epoch=epoch)
    size = log.size
    disk.reads.clear()

    pauses = recover(disk, log.segments.active)

    assert log.size == size
    assert len(disk.reads) < 10
    assert 10 < pauses < 100


def test_a_batch_that_ends_before_it_starts_is_removed() -> None:
    segment = a_segment(disk := SlowDisk(), base_offset=5, last_offset_delta=-1)
    recover(disk, segment)

    assert segment.size == 0


def test_the_largest_offset_that_an_index_can_hold_is_recovered() -> None:
    segment = a_segment(disk := SlowDisk(), base_offset=RELATIVE_OFFSET_MAX)
    recover(disk, segment)

    assert segment.largest == (START_MS, RELATIVE_OFFSET_MAX)


def test_an_offset_that_no_index_can_hold_is_reported_instead_of_removed() -> None:
    segment = a_segment(disk := SlowDisk(), base_offset=RELATIVE_OFFSET_MAX + 1)

    with pytest.raises(SegmentOverflow):
        recover(disk, segment)
