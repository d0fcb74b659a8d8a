"""Tests that share groups skip large gaps within a batch, but never a record."""

from ottla.protocol.records.batch import read_header
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.server.core.shares.log_batches import LogBatch
from ottla.server.runtime.shares.batch_gaps import find_gaps
from tests.server.core.log.memory_disk import MemoryDisk


def a_batch(*offsets: int) -> bytes:
    records = [Record(offset, 0, None, b"value") for offset in offsets]
    return bytes(build_batch(records, base_offset=1_000, last_offset=1_000_000))


def gaps_in(batch: bytes) -> list[LogBatch]:
    disk = MemoryDisk()
    disk.make_dir("/log")
    file = disk.open("/log/segment")
    file.write(0, batch)
    return find_gaps(file, [(0, read_header(batch))])


def test_large_gaps_are_found_before_between_and_after_the_records() -> None:
    assert gaps_in(a_batch(2_000, 2_005, 9_000)) == [(1_000, 1_999), (2_006, 8_999), (9_001, 1_000_000)]


def test_no_gaps_are_reported_for_a_corrupt_batch() -> None:
    assert gaps_in(a_batch(2_000).replace(b"value", b"valve")) == []


def test_a_batch_with_many_records_is_not_scanned() -> None:
    assert gaps_in(a_batch(*range(1_000, 4_000))) == []
