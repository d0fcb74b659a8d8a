"""Tests for appending to, truncating and replaying a log that has a corrupt batch."""

import pytest

from ottla.protocol.ids import Offset
from ottla.protocol.records.batch import MAGIC_AT
from ottla.protocol.records.invalid_record import CorruptBatch
from tests.server.core.log.a_log import (
    FOLDER,
    a_batch,
    a_log,
    an_idempotent_batch,
    at,
    opened,
    put,
    put_each,
    values,
)
from tests.server.core.log.memory_disk import MemoryDisk


def test_a_segment_whose_first_batch_is_corrupt_still_accepts_appends() -> None:
    log = a_log(disk := MemoryDisk(), index_interval_bytes=1)
    put_each(log, [b"a", b"b", b"c"])
    log.close(at())
    disk.files[log.segments.active.file.path][MAGIC_AT] = 10

    log, _ = opened(disk, clean=True, recovery_point=3, index_interval_bytes=1)
    put(log, a_batch(b"d"))
    assert values(log, start=3) == [b"d"]


@pytest.mark.parametrize("size", [1, 2 << 20], ids=["small", "larger than one read"])
def test_a_blocking_truncation_reports_a_corrupt_batch_among_those_that_it_keeps(size: int) -> None:
    log = a_log(disk := MemoryDisk(), max_message_bytes=4 << 20)
    put(log, an_idempotent_batch(bytes(size), sequence=0))
    disk.files[log.segments.active.file.path][log.size - 2] ^= 1  # in the value
    put(log, an_idempotent_batch(b"removed", sequence=1))

    with pytest.raises(CorruptBatch):
        log.truncate_to(Offset(1), at())
    assert log.log_end_offset == 1


def test_a_missing_snapshot_is_not_rebuilt_from_a_corrupt_segment() -> None:
    log = a_log(disk := MemoryDisk())
    put(log, an_idempotent_batch(b"a", sequence=0))
    log.roll(at())
    put(log, an_idempotent_batch(b"b", sequence=1))
    log.close(at())
    disk.remove(f"{FOLDER}/{1:020}.snapshot")

    log, _ = opened(disk, clean=True, recovery_point=2)
    disk.files[log.segments.first.file.path][MAGIC_AT] = 10
    with pytest.raises(CorruptBatch):
        log.prefix_before(1)
