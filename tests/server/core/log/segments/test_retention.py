"""Tests for rolling and deleting segments."""

from typing import Any

import pytest

from ottla.protocol.ids import Offset
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.segments.retention import Deletion, Reason
from tests.server.core.log.a_log import FOLDER, a_batch, a_log, an_idempotent_batch, at, opened, put, values
from tests.server.core.log.memory_disk import MemoryDisk

DAY_MS = 24 * 60 * 60 * 1000


def of_segments(count: int, disk: MemoryDisk | None = None, **config: Any) -> PartitionLog:
    """Return a log with one record per segment, one second apart, and an empty active segment."""
    log = a_log(disk, **config)
    for number in range(count):
        put(log, a_batch(b"x" * 50, ms=1_000 * number), at(1_000 * number))
        log.roll(at(1_000 * number))
    return log


def gone(log: PartitionLog, ms: int, high_watermark: int | None = None) -> list[Deletion]:
    end = log.log_end_offset if high_watermark is None else Offset(high_watermark)
    return log.delete_expired(at(ms), end)


def test_a_full_segment_is_rolled() -> None:
    log = a_log(segment_bytes=300)
    for _ in range(5):
        put(log, a_batch(b"x" * 50))
    assert log.segments.base_offsets == [0, 2, 4]


def test_a_segment_is_rolled_when_its_records_span_too_much_time() -> None:
    log = a_log(segment_ms=1_000)
    for ms in (0, 1_000, 1_001, 1_500):
        put(log, a_batch(b"x", ms=ms), at(5_000))
    assert log.segments.base_offsets == [0, 2]


def test_jitter_rolls_a_segment_earlier() -> None:
    log = a_log(segment_ms=1_000, segment_jitter_ms=900)
    assert 0 < log.segments.active.jitter_ms < 900
    put(log, a_batch(b"x"))
    put(log, a_batch(b"x", ms=1_000 - log.segments.active.jitter_ms + 1))
    assert len(log.segments) == 2


def test_a_segment_is_rolled_when_its_index_is_full() -> None:
    log = a_log(segment_index_bytes=36, index_interval_bytes=1)
    for ms in range(5):
        put(log, a_batch(b"x", ms=ms))
    assert len(log.segments) > 1


def test_a_compacted_topic_rolls_within_its_maximum_compaction_lag() -> None:
    log = a_log(cleanup_policy=frozenset({"compact"}), max_compaction_lag_ms=500)
    put(log, a_batch(b"x", key=b"k"))
    put(log, a_batch(b"x", key=b"k", ms=501))
    assert len(log.segments) == 2


def test_rolling_an_empty_segment_does_nothing() -> None:
    log = a_log()
    assert log.roll(at()) is log.segments.active
    assert len(log.segments) == 1


def test_old_segments_are_deleted() -> None:
    log = of_segments(5, retention_ms=2_500)
    assert gone(log, 4_000) == [Deletion(Reason.RETENTION_MS, [0, 1])]
    assert log.log_start_offset == 2
    assert len(values(log)) == 3


def test_segments_after_an_empty_one_are_deleted_too() -> None:
    disk = MemoryDisk()
    log = of_segments(3, disk)
    disk.files[log.segments.first.file.path].clear()
    disk.modified_ms = dict.fromkeys(disk.files, at().wall_ms)
    again, _ = opened(disk, clean=True, now=at(8 * DAY_MS), retention_ms=7 * DAY_MS)
    assert [deletion.base_offsets for deletion in gone(again, 8 * DAY_MS)] == [[0, 1, 2]]


def test_nothing_is_deleted_without_a_retention_limit() -> None:
    log = of_segments(3, retention_ms=-1)
    assert gone(log, 1 << 40) == []


def test_the_active_segment_is_deleted_if_all_its_records_are_old() -> None:
    log = a_log(retention_ms=1_000)
    put(log, a_batch(b"x"))
    assert gone(log, 1_001) == [Deletion(Reason.RETENTION_MS, [0])]
    assert (log.log_start_offset, log.log_end_offset, log.size) == (1, 1, 0)
    assert gone(log, 9_000) == []
    put(log, a_batch(b"y"))
    assert values(log) == [b"y"]


def test_the_oldest_segments_are_deleted_when_the_log_exceeds_its_size_limit() -> None:
    log = of_segments(5, retention_ms=-1)
    size = log.size // 5
    log.update_config(a_log(retention_ms=-1, retention_bytes=3 * size).config)
    assert gone(log, 0) == [Deletion(Reason.RETENTION_BYTES, [0, 1])]
    assert log.size == 3 * size


def test_uncommitted_records_are_not_deleted() -> None:
    log = of_segments(5, retention_ms=0)
    assert gone(log, 60_000, high_watermark=3) == [Deletion(Reason.RETENTION_MS, [0, 1, 2])]


def test_segments_before_the_log_start_are_deleted() -> None:
    log = of_segments(4, cleanup_policy=frozenset())
    log.advance_log_start(Offset(2))
    assert gone(log, 1 << 40) == [Deletion(Reason.LOG_START, [0, 1])]
    assert log.log_start_offset == 2


def test_the_metadata_log_deletes_only_segments_before_its_start() -> None:
    log = of_segments(4, retention_ms=0)
    log.advance_log_start(Offset(3))
    assert log.delete_before_log_start(at(1 << 40)) == [Deletion(Reason.LOG_START, [0, 1, 2])]


def test_a_compacted_topic_keeps_old_segments() -> None:
    log = a_log(cleanup_policy=frozenset({"compact"}), retention_ms=0)
    put(log, a_batch(b"x", key=b"k"))
    log.roll(at())
    assert gone(log, 1 << 40) == []


def test_deleted_segments_can_be_read_until_their_delay_has_passed() -> None:
    disk = MemoryDisk()
    log = of_segments(2, disk, retention_ms=10, file_delete_delay_ms=5_000)
    piece = log.read(Offset(0), 1_000, end_offset=Offset(2), min_one_message=True)
    before = piece.file.read(piece.position, piece.length)
    gone(log, 60_000)
    disk.run_later()
    assert piece.file.read(piece.position, piece.length) == before
    assert any(name.endswith(".deleted") for name in disk.list(FOLDER))
    gone(log, 65_000)
    disk.run_later()
    assert not any(name.endswith(".deleted") for name in disk.list(FOLDER))


def test_producer_snapshots_are_deleted_with_their_segments() -> None:
    disk = MemoryDisk()
    log = a_log(disk, segment_bytes=200, retention_ms=1_000)
    for sequence in range(6):
        put(log, an_idempotent_batch(b"x" * 60, sequence=sequence))
    gone(log, 2_000, high_watermark=4)
    names = disk.list(FOLDER)
    bases = {name[:20] for name in names if name.endswith(".log")}
    assert {name[:20] for name in names if name.endswith(".snapshot")} == bases


def test_producers_are_remembered_after_their_records_are_deleted() -> None:
    log = a_log(segment_bytes=200, retention_ms=1_000)
    for sequence in range(4):
        put(log, an_idempotent_batch(b"x" * 60, sequence=sequence))
    gone(log, 2_000)
    assert put(log, an_idempotent_batch(b"x" * 60, sequence=3)).duplicate


def test_the_first_epoch_starts_at_the_log_start() -> None:
    log = a_log(retention_ms=1_000)
    for epoch in (1, 2, 3):
        put(log, a_batch(b"x"), epoch=epoch)
        log.roll(at())
    gone(log, 2_000, high_watermark=1)
    assert log.epochs.entries() == [(2, 1), (3, 2)]


def test_a_log_whose_records_are_all_deleted_starts_at_its_end_after_a_restart() -> None:
    disk = MemoryDisk()
    log = a_log(disk, retention_ms=1_000)
    put(log, a_batch(b"x"))
    gone(log, 2_000)
    log.close(at(2_000))
    again, _ = opened(disk, clean=True, log_start=1)
    assert (again.log_start_offset, again.log_end_offset) == (1, 1)


def test_a_log_directory_is_renamed_before_deletion() -> None:
    disk = MemoryDisk()
    log = a_log(disk)
    put(log, a_batch(b"x"))
    path = log.rename_for_deletion(at())
    assert path.startswith("/data/orders-0.")
    assert path.endswith("-delete")
    assert disk.exists(f"{path}/00000000000000000000.log")
    assert not disk.exists(FOLDER)


@pytest.mark.parametrize(("extra_bytes", "deleted"), [(0, [0, 1]), (-1, [0, 1, 2])])
def test_an_unchosen_week_deletes_only_while_the_log_is_larger_than_a_segment(
    extra_bytes: int, deleted: list[int]
) -> None:
    log = of_segments(5)
    log.update_config(LogConfig.of({"segment.bytes": str(log.size // 5 * 3 + extra_bytes)}))
    assert gone(log, 6 * DAY_MS) == []
    assert gone(log, 8 * DAY_MS) == [Deletion(Reason.RETENTION_MS, deleted)]
    assert gone(log, 800 * DAY_MS) == []


def test_a_size_limit_applies_to_a_small_log_with_an_unchosen_week() -> None:
    log = of_segments(5)
    log.update_config(LogConfig.of({"retention.bytes": str(log.size // 5 * 4)}))
    assert gone(log, 8 * DAY_MS) == [Deletion(Reason.RETENTION_BYTES, [0])]


def test_an_unchosen_week_spares_what_a_size_limit_has_made_small() -> None:
    log = of_segments(5)
    segment_bytes = log.size // 5
    limits = {"retention.bytes": str(2 * segment_bytes), "segment.bytes": str(3 * segment_bytes)}
    log.update_config(LogConfig.of(limits))
    assert gone(log, 8 * DAY_MS) == [Deletion(Reason.RETENTION_BYTES, [0, 1, 2])]
