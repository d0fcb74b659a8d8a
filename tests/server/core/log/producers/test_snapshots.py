"""A producer snapshot reflects the log's current producers, even though it is encoded incrementally."""

import pytest

from ottla.protocol.ids import Offset
from ottla.protocol.records.crc32c import crc32c
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.producers.snapshots import SnapshotDamaged, decode
from tests.server.core.log.a_log import DAY_MS, FOLDER, a_batch, a_log, at, check_expiry, opened, put
from tests.server.core.log.memory_disk import MemoryDisk

COUNTS = pytest.mark.parametrize("count", [4, 1_200], ids=["few", "many"])


def write(log: PartitionLog, producers: range, sequence: int = 0, ms: int = 0) -> None:
    for each in producers:
        put(log, a_batch(b"x", ms=ms, producer_id=each, producer_epoch=0, base_sequence=sequence))


def snapshot_of(log: PartitionLog, disk: MemoryDisk) -> dict[int, int]:
    """Start a new segment, and return the last sequence of each producer in its snapshot."""
    entries = decode(disk.read_all(f"{FOLDER}/{log.roll(at()).base_offset:020}.snapshot"))
    return {entry.producer_id: entry.last_sequence for entry in entries}


@COUNTS
def test_a_snapshot_contains_the_last_batch_from_each_producer(count: int) -> None:
    log = a_log(disk := MemoryDisk())
    write(log, range(count))
    write(log, range(1, count, 2), sequence=1)
    assert snapshot_of(log, disk) == {each: each % 2 for each in range(count)}


@COUNTS
def test_a_snapshot_contains_the_last_five_batches_from_each_producer(count: int) -> None:
    log = a_log(disk := MemoryDisk())
    for sequence in range(7):
        write(log, range(sequence // 2, count), sequence, ms=sequence)
    log.close(at())
    assert opened(disk, clean=True, recovery_point=log.log_end_offset)[0].producers() == log.producers()


@COUNTS
def test_a_snapshot_omits_expired_producers(count: int) -> None:
    log = a_log(disk := MemoryDisk())
    write(log, range(count))
    check_expiry(log, 0)
    write(log, range(2), sequence=1, ms=1_000)
    check_expiry(log, DAY_MS)
    assert snapshot_of(log, disk) == {0: 1, 1: 1}


@COUNTS
def test_a_snapshot_omits_truncated_producers(count: int) -> None:
    log = a_log(disk := MemoryDisk())
    write(log, range(count))
    log.truncate_to(Offset(2), at())
    assert snapshot_of(log, disk) == {0: 0, 1: 0}


@COUNTS
def test_a_snapshot_includes_producers_from_before_a_restart(count: int) -> None:
    log = a_log(disk := MemoryDisk())
    write(log, range(count))
    log.close(at())
    log, _ = opened(disk, clean=True, recovery_point=count)
    write(log, range(count, count + 1))
    assert snapshot_of(log, disk) == dict.fromkeys(range(count + 1), 0)


def test_a_snapshot_with_fewer_entries_than_it_claims_is_damaged_despite_a_valid_checksum() -> None:
    log = a_log(disk := MemoryDisk())
    write(log, range(2))
    snapshot = disk.read_all(f"{FOLDER}/{log.roll(at()).base_offset:020}.snapshot")
    version, shortened = snapshot[:2], snapshot[6:-1]
    with pytest.raises(SnapshotDamaged, match="truncated"):
        decode(version + crc32c(shortened).to_bytes(4) + shortened)


def test_a_deleted_snapshot_is_rebuilt_when_a_follower_needs_it() -> None:
    log = a_log(disk := MemoryDisk())
    write(log, range(2))
    log.roll(at())
    write(log, range(2), sequence=1)
    log.close(at())
    disk.remove(f"{FOLDER}/{2:020}.snapshot")

    log, _ = opened(disk, clean=True, recovery_point=4)
    entries = decode(log.prefix_before(2).producer_snapshot)
    assert {entry.producer_id: entry.last_sequence for entry in entries} == {0: 0, 1: 0}


def test_a_truncation_replays_the_log_if_its_snapshot_has_been_deleted() -> None:
    log = a_log(disk := MemoryDisk())
    write(log, range(2))
    log.roll(at())
    write(log, range(2), sequence=1)
    log.close(at())
    log, _ = opened(disk, clean=True, recovery_point=4)

    disk.remove(f"{FOLDER}/{2:020}.snapshot")
    log.truncate_to(Offset(3), at())
    assert snapshot_of(log, disk) == {0: 1, 1: 0}
