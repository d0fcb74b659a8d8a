"""Tests for opening a log after a clean shutdown and after a crash."""

from typing import Any

import pytest

from ottla.protocol.ids import Offset
from ottla.protocol.records.batch import seal, set_leader_epoch
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.loading.loading import (
    DeletedAllSegments,
    RebuiltEpochs,
    RebuiltIndexes,
    RecoveringSegment,
    TruncatedSegment,
    open_log,
)
from ottla.server.core.log.loading.transaction_indexes import DamagedTransactionIndex
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.producers.entry import BATCHES_KEPT
from tests.server.core.log.a_log import (
    FOLDER,
    NAME,
    a_batch,
    a_log,
    a_transactional_batch,
    an_idempotent_batch,
    at,
    contents,
    headers,
    opened,
    put,
    put_each,
    put_marker,
    read_all,
    values,
)
from tests.server.core.log.memory_disk import CountingEntropy, MemoryDisk

SMALL: dict[str, Any] = {"segment_bytes": 400, "index_interval_bytes": 100}
DAY_MS = 24 * 60 * 60 * 1000


def a_history(disk: MemoryDisk) -> PartitionLog:
    """Return a log with plain, idempotent and transactional records in several segments and epochs."""
    log = a_log(disk, **SMALL)
    for sequence in range(6):
        put(log, an_idempotent_batch(b"i%d" % sequence, sequence=sequence, producer=1), epoch=sequence // 3)
        put(log, a_batch(b"p" * 40, ms=sequence), epoch=sequence // 3)
    put(log, a_transactional_batch(b"t0", b"t1", producer=2), epoch=2)
    put_marker(log, producer=2, committed=False, leader_epoch=2)
    put(log, a_transactional_batch(b"open", producer=3), epoch=3)
    put(log, a_batch(b"q" * 40, ms=50), epoch=3)
    return log


def everything(log: PartitionLog) -> object:
    """Return the state that must be the same after a restart."""
    end = log.log_end_offset
    return (
        log.log_start_offset,
        end,
        read_all(log),
        log.epochs.entries(),
        [entry._replace(batches=entry.batches[-1:]) for entry in sorted(log.producers())],
        log.last_stable_offset(end),
        log.aborted_transactions(Offset(0), end),
        [
            (s.base_offset, s.size, s.index.entries, [s.time_index[n] for n in range(len(s.time_index))])
            for s in log.segments
            if s is not log.segments.active
        ],
    )


def files(disk: MemoryDisk) -> dict[str, bytes]:
    return {path: bytes(data) for path, data in disk.files.items()}


def test_a_log_is_unchanged_after_a_clean_shutdown() -> None:
    disk = MemoryDisk()
    log = a_history(disk)
    before = everything(log)
    log.close(at())
    again, facts = opened(disk, clean=True, recovery_point=log.recovery_point, **SMALL)
    assert facts == []
    assert everything(again) == before
    assert again.recovery_point == again.log_end_offset


def test_a_log_is_the_same_after_a_kill() -> None:
    disk = MemoryDisk()
    before = everything(a_history(disk))
    again, facts = opened(disk, **SMALL)
    assert [type(fact) for fact in facts] == [RecoveringSegment] * len(again.segments)
    assert everything(again) == before
    assert again.recovery_point == 0


def test_a_second_recovery_changes_nothing() -> None:
    disk = MemoryDisk()
    a_history(disk)
    opened(disk, **SMALL)
    once = files(disk)
    opened(disk, **SMALL)
    assert files(disk) == once


def test_recovery_starts_in_the_segment_containing_the_recovery_point() -> None:
    disk = MemoryDisk()
    log = a_history(disk)
    bases = log.segments.base_offsets
    _, facts = opened(disk, recovery_point=bases[-2] + 1, **SMALL)
    assert [fact.base_offset for fact in facts if isinstance(fact, RecoveringSegment)] == bases[-2:]


def test_an_incomplete_last_batch_is_removed() -> None:
    disk = MemoryDisk()
    log = a_log(disk)
    put_each(log, [b"a", b"b", b"c"])
    path = f"{FOLDER}/00000000000000000000.log"
    size = log.size
    del disk.files[path][-5:]
    again, facts = opened(disk)
    assert facts[-1] == TruncatedSegment(0, size // 3 - 5, 2)
    assert values(again) == [b"a", b"b"]
    assert len(disk.files[path]) == size // 3 * 2
    put(again, a_batch(b"d"))
    assert values(again) == [b"a", b"b", b"d"]


@pytest.mark.parametrize("rest", [b"\0" * 100, b"\0", b"garbage" * 20, b"\xff" * 61])
def test_invalid_bytes_at_the_end_are_removed(rest: bytes) -> None:
    disk = MemoryDisk()
    put_each(a_log(disk), [b"a", b"b"])
    disk.files[f"{FOLDER}/00000000000000000000.log"] += rest
    again, _ = opened(disk)
    assert values(again) == [b"a", b"b"]
    assert again.log_end_offset == 2


def test_the_log_is_truncated_at_a_corrupt_batch() -> None:
    disk = MemoryDisk()
    log = a_log(disk, segment_bytes=160)
    put_each(log, [b"%d" % n * 50 for n in range(5)])
    disk.files[f"{FOLDER}/00000000000000000002.log"][100] ^= 1
    again, facts = opened(disk, segment_bytes=160)
    assert isinstance(facts[-1], TruncatedSegment)
    assert again.log_end_offset == 2
    assert len(contents(again)) == 2
    assert again.segments.base_offsets == [0, 1, 2]


@pytest.mark.parametrize("policy", ["compact", "delete"])
@pytest.mark.parametrize(
    ("kept", "left"),
    [
        pytest.param((0, 2, 2), [2, 3, 4, 5], id="the first segment is empty"),
        pytest.param((2, 0, 2), [0, 1, 4, 5], id="a segment in the middle is empty"),
        pytest.param((1, 2, 2), [0, 2, 3, 4, 5], id="a gap between two segments"),
        pytest.param((2, 1, 0), [0, 1, 2], id="a gap before an empty active segment"),
    ],
)
def test_recovery_keeps_records_after_gaps_in_a_compacted_log(
    kept: tuple[int, ...], left: list[int], policy: str
) -> None:
    """Also if the topic is no longer compacted."""
    disk = MemoryDisk()
    log = a_log(disk, segment_bytes=260)
    put_each(log, [b"%d" % n * 50 for n in range(6)])
    for segment, batches_kept in zip(log.segments, kept, strict=True):
        del disk.files[segment.file.path][segment.size // 2 * batches_kept :]
    again, _ = opened(disk, segment_bytes=260, cleanup_policy=frozenset({policy}))
    assert [record.offset for record in contents(again)] == left
    assert again.log_end_offset == max(left[-1] + 1, 4)


def test_recovery_truncates_a_non_compacted_log_at_the_first_gap() -> None:
    """In the metadata log, only a power cut can leave a gap."""
    disk = MemoryDisk()
    log = a_log(disk, segment_bytes=260)
    put_each(log, [b"%d" % n * 50 for n in range(6)])
    del disk.files[f"{FOLDER}/00000000000000000002.log"][log.segments.first.size // 2 :]
    again, facts = opened(disk, segment_bytes=260, has_gaps=False)
    assert facts[-1] == TruncatedSegment(2, 0, 3)
    assert (again.log_end_offset, again.segments.base_offsets) == (3, [0, 2])


@pytest.mark.parametrize("lost", [5, 70, 118, 150])
def test_a_truncated_file_is_recovered_even_after_a_clean_shutdown(lost: int) -> None:
    disk = MemoryDisk()
    log = a_log(disk, index_interval_bytes=50)
    put_each(log, [b"%d" % n * 50 for n in range(5)])
    put(log, a_transactional_batch(b"t", producer=2))
    put_marker(log, producer=2, committed=False)
    log.close(at())
    del disk.files[f"{FOLDER}/00000000000000000000.log"][-lost:]
    again, _ = opened(disk, clean=True, recovery_point=log.log_end_offset, index_interval_bytes=50)
    end = again.log_end_offset
    put_each(again, [b"new"] * 20, at(1))
    again.close(at(2))
    last, _ = opened(disk, clean=True, recovery_point=again.log_end_offset, index_interval_bytes=50)
    assert last.log_end_offset == end + 20
    assert values(last, end) == [b"new"] * 20


def test_zeros_at_the_end_are_removed_even_after_a_clean_shutdown() -> None:
    disk = MemoryDisk()
    log = a_log(disk)
    put_each(log, [b"a", b"b"])
    log.close(at())
    disk.files[f"{FOLDER}/00000000000000000000.log"].extend(bytes(4096))
    again, _ = opened(disk, clean=True, recovery_point=2)
    put(again, a_batch(b"c"))
    assert values(again) == [b"a", b"b", b"c"]


def test_epochs_after_the_end_of_the_log_are_removed() -> None:
    disk = MemoryDisk()
    log = a_log(disk)
    put(log, a_batch(b"a"), epoch=1)
    put(log, a_batch(b"b"), epoch=2)
    del disk.files[f"{FOLDER}/00000000000000000000.log"][-5:]
    again, _ = opened(disk)
    assert again.epochs.entries() == [(1, 0)]


def test_epochs_are_rebuilt_if_their_file_is_missing() -> None:
    disk = MemoryDisk()
    log = a_history(disk)
    epochs = log.epochs.entries()
    disk.remove(f"{FOLDER}/leader-epoch-checkpoint")
    again, _ = opened(disk, **SMALL)
    assert again.epochs.entries() == epochs


@pytest.mark.parametrize("content", [bytes(64), b"\xff\xfe", b"0\n9\n0 0\n"])
def test_epochs_are_rebuilt_if_their_file_is_corrupt(content: bytes) -> None:
    disk = MemoryDisk()
    log = a_history(disk)
    log.close(at())
    disk.replace(f"{FOLDER}/leader-epoch-checkpoint", content)
    again, facts = opened(disk, clean=True, recovery_point=log.recovery_point, **SMALL)
    assert isinstance(facts[0], RebuiltEpochs)
    assert again.epochs.entries() == log.epochs.entries()


def test_missing_and_corrupt_indexes_are_rebuilt_even_after_a_clean_shutdown() -> None:
    disk = MemoryDisk()
    log = a_history(disk)
    before = everything(log)
    log.close(at())
    saved = files(disk)
    bases = log.segments.base_offsets
    disk.remove(f"{FOLDER}/{bases[0]:020d}.index")
    disk.remove(f"{FOLDER}/{bases[1]:020d}.timeindex")
    aborted = next(path for path in disk.files if path.endswith(".txnindex"))
    disk.files[aborted] += b"half"
    again, facts = opened(disk, clean=True, **SMALL)
    assert [fact.base_offset for fact in facts if isinstance(fact, RebuiltIndexes)] == bases[:2]
    assert DamagedTransactionIndex(int(aborted[-29:-9]), is_rebuilt=True) in facts
    assert everything(again) == before
    again.close(at())
    assert {path: data for path, data in files(disk).items() if "index" in path} == {
        path: data for path, data in saved.items() if "index" in path
    }


def test_an_index_without_a_segment_is_removed() -> None:
    disk = MemoryDisk()
    a_log(disk).close(at())
    disk.open(f"{FOLDER}/00000000000000000050.index")
    opened(disk, clean=True)
    assert not disk.exists(f"{FOLDER}/00000000000000000050.index")


def test_an_empty_directory_becomes_an_empty_log() -> None:
    log, _ = opened(MemoryDisk(), log_start=40)
    assert (log.log_start_offset, log.log_end_offset) == (40, 40)
    put(log, a_batch(b"a"))
    assert [record.offset for record in contents(log)] == [40]


def test_a_log_without_files_starts_at_its_checkpointed_start_offset() -> None:
    disk = MemoryDisk()
    put_each(a_log(disk), [b"a", b"b"])
    log, facts = opened(disk, log_start=10)
    assert facts[-1] == DeletedAllSegments(2, 10)
    assert (log.log_start_offset, log.log_end_offset) == (10, 10)
    assert log.epochs.entries() == []


def test_the_log_starts_at_the_checkpointed_offset() -> None:
    disk = MemoryDisk()
    put_each(a_log(disk), [b"a", b"b", b"c"])
    log, _ = opened(disk, log_start=2)
    assert values(log) == [b"c"]
    assert log.epochs.entries() == [(0, 2)]


def test_corruption_before_the_log_start_does_not_stop_the_node() -> None:
    disk = MemoryDisk()
    log = a_history(disk)
    begin = log.segments.base_offsets[2]
    before = read_all(log, Offset(begin))
    for path in list(disk.files):  # after a power cut the disk holds zeros where nothing was synced
        if path.endswith(".snapshot"):
            disk.remove(path)
    disk.files[f"{FOLDER}/{0:020d}.log"][100:] = bytes(300)
    again, _ = opened(disk, log_start=begin, recovery_point=begin, **SMALL)
    assert read_all(again, Offset(begin)) == before


def test_a_corrupt_producer_snapshot_is_ignored() -> None:
    disk = MemoryDisk()
    log = a_history(disk)
    before = everything(log)
    log.close(at())
    newest = max(path for path in disk.files if path.endswith(".snapshot"))
    disk.files[newest][-1] ^= 1
    again, _ = opened(disk, clean=True, **SMALL)
    assert everything(again) == before


def test_orphaned_snapshots_are_removed_except_the_latest_clean_shutdown_snapshot() -> None:
    disk = MemoryDisk()
    log = a_history(disk)
    log.close(at())
    end = log.log_end_offset
    stray = f"{FOLDER}/{log.segments.base_offsets[1] + 1:020d}.snapshot"
    disk.replace(stray, disk.read_all(f"{FOLDER}/{end:020d}.snapshot"))
    opened(disk, clean=True, **SMALL)
    assert not disk.exists(stray)
    assert disk.exists(f"{FOLDER}/{end:020d}.snapshot")


def test_a_duplicate_is_detected_after_a_restart() -> None:
    disk = MemoryDisk()
    put(a_log(disk), an_idempotent_batch(b"a", b"b", sequence=0))
    log, _ = opened(disk)
    assert put(log, an_idempotent_batch(b"a", b"b", sequence=0)).duplicate
    put(log, an_idempotent_batch(b"c", sequence=2))


@pytest.mark.parametrize("crashes", [1, 2])
def test_duplicates_of_all_in_flight_batches_are_detected_after_a_crash(crashes: int) -> None:
    disk = MemoryDisk()
    log = a_log(disk, **SMALL)
    for sequence in range(BATCHES_KEPT):
        put(log, an_idempotent_batch(b"x" * 60, sequence=sequence))
    assert len(log.segments) > 1
    for _ in range(crashes):
        log, _ = opened(disk, **SMALL)
    for sequence in range(BATCHES_KEPT):
        assert put(log, an_idempotent_batch(b"x" * 60, sequence=sequence)).duplicate


def test_a_corrupt_header_that_looks_like_an_old_format_is_removed() -> None:
    disk = MemoryDisk()
    put_each(a_log(disk), [b"a"])
    disk.files[f"{FOLDER}/00000000000000000000.log"][16:] = bytes(
        len(disk.files[f"{FOLDER}/00000000000000000000.log"]) - 16
    )
    again, _ = opened(disk)
    assert again.log_end_offset == 0


def test_the_log_is_truncated_at_a_decreasing_offset() -> None:
    disk = MemoryDisk()
    log = a_log(disk)
    put_each(log, [b"a", b"b"])
    data = disk.files[f"{FOLDER}/00000000000000000000.log"]
    half = len(data) // 2
    data[half : half + 8] = bytes(8)
    seal(data, half, half)
    again, _ = opened(disk)
    assert (again.log_end_offset, again.size) == (1, half)


def test_the_log_is_truncated_at_a_decreasing_epoch() -> None:
    disk = MemoryDisk()
    log = a_log(disk)
    put_each(log, [b"a", b"b", b"c"])
    data = disk.files[f"{FOLDER}/00000000000000000000.log"]
    third = len(data) // 3
    # The second batch was truncated and replaced in a later epoch. A power cut restored the third one.
    set_leader_epoch(data, 4, third)
    again, _ = opened(disk)
    assert (again.log_end_offset, again.size) == (2, 2 * third)
    assert again.epochs.entries() == [(0, 0), (4, 1)]


def test_the_unused_part_of_a_preallocated_file_is_ignored() -> None:
    disk = MemoryDisk()
    log = a_log(disk, preallocate=True, segment_bytes=1_000)
    put_each(log, [b"a", b"b"])
    path = f"{FOLDER}/00000000000000000000.log"
    assert len(disk.files[path]) == 1_000
    again, _ = opened(disk, preallocate=True, segment_bytes=1_000)
    assert values(again) == [b"a", b"b"]
    log.close(at())
    assert len(disk.files[path]) == log.size


def test_preallocated_indexes_left_by_a_killed_kafka_broker_are_loaded() -> None:
    """Kafka allocates its indexes at full size. Unused entries are zeros."""
    disk = MemoryDisk()
    log = a_history(disk)
    log.close(at())
    before = files(disk)
    for path in disk.files:
        if path.endswith((".index", ".timeindex")):
            disk.files[path].extend(bytes(4_800 - len(disk.files[path]) // 24 * 24))
            del disk.files[path][4_800:]
    again, _ = opened(disk, **SMALL)
    assert everything(again) == everything(log)
    again.close(at())
    active = f"{again.segments.active.base_offset:020d}"
    assert all(files(disk)[path] == data for path, data in before.items() if active in path)


def test_loading_runs_in_short_steps() -> None:
    disk = MemoryDisk()
    put_each(a_log(disk), [bytes(200)] * 2_500)
    opening = open_log(disk, FOLDER, NAME, LogConfig(), entropy=CountingEntropy(), now=at(), clean=False)
    assert list(opening).count(None) >= 2


def test_headers_are_the_same_after_loading() -> None:
    disk = MemoryDisk()
    log = a_history(disk)
    again, _ = opened(disk, **SMALL)
    assert headers(again) == headers(log)


def test_creating_a_log_that_already_exists_fails() -> None:
    disk = MemoryDisk()
    a_log(disk)
    with pytest.raises(AssertionError, match="a new log starts in an empty directory"):
        a_log(disk)


def test_rebuilding_the_indexes_of_an_emptied_first_segment_keeps_producer_state() -> None:
    disk = MemoryDisk()
    log = a_log(disk)
    put(log, a_batch(b"compacted away"))
    log.roll(at())
    put(log, a_transactional_batch(b"open", producer=3))
    log.close(at())
    disk.files[f"{FOLDER}/{0:020d}.log"].clear()
    disk.remove(f"{FOLDER}/{0:020d}.index")
    again, _ = opened(disk, clean=True)
    assert again.last_stable_offset(again.log_end_offset) == 1


def test_corrupt_records_found_while_rebuilding_indexes_are_reported() -> None:
    disk = MemoryDisk()
    log = a_log(disk)
    put_each(log, [b"a", b"b"])
    size = log.size
    log.roll(at())
    log.close(at())
    disk.files[f"{FOLDER}/{0:020d}.log"][-1] ^= 1
    disk.remove(f"{FOLDER}/{0:020d}.index")
    assert opened(disk, clean=True)[1] == [RebuiltIndexes(0), TruncatedSegment(0, size // 2, 1)]


def test_recovery_removes_the_marker_left_by_an_interrupted_rebuild() -> None:
    disk = MemoryDisk()
    put_each(a_log(disk), [b"a"])
    disk.open(mark := f"{FOLDER}/{0:020d}.rebuilding")
    opened(disk)
    assert not disk.exists(mark)


def test_corruption_after_the_recovery_point_truncates_the_log_even_with_a_corrupt_index() -> None:
    disk = MemoryDisk()
    put_each(a_log(disk, segment_bytes=260), [b"%d" % n * 50 for n in range(6)])
    del disk.files[f"{FOLDER}/{0:020d}.log"][-5:]
    disk.files[f"{FOLDER}/{0:020d}.timeindex"] += b"half"
    assert opened(disk, recovery_point=1)[0].log_end_offset == 1


def test_gaps_below_the_recovery_point_are_not_treated_as_loss_when_epochs_are_rebuilt() -> None:
    disk = MemoryDisk()
    log = a_log(disk, segment_bytes=260)
    put_each(log, [b"%d" % n * 50 for n in range(6)])
    log.close(at())
    disk.files[f"{FOLDER}/{0:020d}.log"].clear()
    disk.replace(f"{FOLDER}/leader-epoch-checkpoint", b"damaged")
    again, _ = opened(disk, clean=True, recovery_point=6)
    assert (again.first_gap, again.log_end_offset) == (None, 6)
