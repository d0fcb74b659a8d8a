"""Startup notices a damaged or lost transaction index, and rebuilds it without changing the log."""

from errno import ENOSPC
from random import Random
from typing import Any

import pytest

from ottla.protocol.ids import Offset
from ottla.protocol.records.batch import HEADER_SIZE, MAGIC_AT
from ottla.protocol.records.control import end_transaction
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.core.log.compaction.cleanable import cleanable
from ottla.server.core.log.compaction.cleaner import clean
from ottla.server.core.log.compaction.offset_map import OffsetMap
from ottla.server.core.log.loading.loading import LoadingStep
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.segments.transaction_index import IndexDamaged
from tests.server.core.log.a_log import FOLDER, a_batch, a_log, at, opened, put, put_marker, run
from tests.server.core.log.memory_disk import MemoryDisk, MemoryFile

CONFIG: dict[str, Any] = {"cleanup_policy": frozenset({"compact", "delete"}), "delete_retention_ms": 0}
LOG, INDEX, CHECKSUM = (f"{FOLDER}/{0:020d}{suffix}" for suffix in (".log", ".txnindex", ".txncrc"))


def write(log: PartitionLog, producer: int, key: bytes = b"key") -> None:
    entry = next((entry for entry in log.producers() if entry.producer_id == producer), None)
    sequence = 0 if entry is None else entry.last_sequence + 1
    fields = {"producer_id": producer, "producer_epoch": 0, "base_sequence": sequence, "transactional": True}
    put(log, a_batch(b"value", key=key, ms=0, **fields))


def transact(log: PartitionLog, *outcomes: bool) -> None:
    for committed in outcomes:
        write(log, producer=1, key=b"%d" % log.log_end_offset)
        put_marker(log, producer=1, committed=committed)


def a_closed_log(*, is_rolled: bool = True) -> MemoryDisk:
    """Return a disk whose first segment has the aborted offsets 0 and 4, and the committed offset 2."""
    log = a_log(disk := MemoryDisk(), **CONFIG)
    transact(log, False, True, False)
    if is_rolled:
        log.roll(at())
    transact(log, True)
    log.close(at())
    return disk


def restart(disk: MemoryDisk) -> tuple[PartitionLog, list[LoadingStep]]:
    return opened(disk, clean=True, **CONFIG)


def compact(log: PartitionLog, ms: int = 0) -> None:
    found = cleanable(log, None, log.log_end_offset, at(ms))
    if found.cleanable_bytes:
        run(clean(found, OffsetMap(), at(ms)))


def skipped_offsets(log: PartitionLog) -> list[int]:
    """Return the records that a `read_committed` consumer skips if it fetches one batch at a time."""
    skipped = []
    for segment in log.segments:
        for _, header in segment.batches_from(0):
            if header.record_count and not header.is_control and header.base_offset >= log.log_start_offset:
                aborted = log.aborted_transactions(Offset(header.base_offset), Offset(header.last_offset + 1))
                if any(producer == header.producer_id for producer, _ in aborted):
                    skipped.append(header.base_offset)
    return skipped


def aborted_offsets(log: PartitionLog) -> list[int]:
    """Return the records that an abort marker follows, without using an index."""
    aborted: list[int] = []
    pending: dict[int, list[int]] = {}
    for segment in log.segments:
        for position, header in segment.batches_from(0):
            if not header.is_control:
                if header.record_count and header.base_offset >= log.log_start_offset:
                    pending.setdefault(header.producer_id, []).append(header.base_offset)
            elif marker := end_transaction(segment.file.read(position, header.size), 0, header):
                offsets = pending.pop(header.producer_id, [])
                aborted += [] if marker.committed else offsets
    return sorted(aborted)


def contents(disk: MemoryDisk, suffix: str = "") -> dict[str, bytes]:
    return {path: bytes(data) for path, data in disk.files.items() if path.endswith(suffix)}


def a_random_history(disk: MemoryDisk, random: Random) -> PartitionLog:
    """Interleave transactions with rolls, truncations, compaction, retention, moves and restarts."""
    log = a_log(disk, **CONFIG)
    transact(log, False)
    for step in range(80):
        producer, choice = random.randint(1, 3), random.random()
        if choice < 0.45:
            write(log, producer, key=b"%d" % random.randrange(8))
        elif choice < 0.75:
            put_marker(log, producer=producer, committed=random.random() < 0.4)
        elif choice < 0.85:
            log.roll(at())
        elif choice < 0.89:
            log.truncate_to(Offset(max(log.log_end_offset - 3, log.segments.active.base_offset)), at())
        elif choice < 0.93:
            log.on_high_watermark(log.log_end_offset)
            compact(log, ms=step)
        elif choice < 0.94:
            log.advance_log_start(Offset(random.choice(log.segments.base_offsets)))
            log.delete_before_log_start(at())
        elif choice < 0.96:
            disk.run_later()
            run(log.rename(f"{FOLDER}.moving"))
            run(log.rename(FOLDER))
        elif choice < 0.98:
            log, _ = opened(disk, **CONFIG)
        else:
            log.close(at())
            log, events = restart(disk)
            assert events == []

    write(log, producer=1)
    put_marker(log, producer=1, committed=False)
    log.close(at())
    return log


def damage(disk: MemoryDisk, path: str, random: Random) -> None:
    size = len(disk.files[path])
    match random.choice(("flip", "flip", "cut", "cut whole entries", "lose")):
        case "flip":
            disk.files[path][random.randrange(size)] ^= 1 << random.randrange(8)
        case "cut":
            del disk.files[path][random.randrange(size) :]
        case "cut whole entries":
            del disk.files[path][random.randrange(0, size, 34) :]
        case _:
            disk.remove(path)


@pytest.mark.parametrize("seed", range(200))
def test_consumers_skip_exactly_the_aborted_records_after_indexes_are_damaged(seed: int) -> None:
    random, disk = Random(seed), MemoryDisk()
    expected = aborted_offsets(a_random_history(disk, random))
    logs = contents(disk, ".log")
    indexes = sorted(path for path, data in contents(disk, ".txnindex").items() if data)
    damaged = random.sample(indexes, random.randint(1, len(indexes)))
    for path in damaged:
        damage(disk, path, random)

    log, events = restart(disk)
    assert skipped_offsets(log) == expected
    assert len(events) == len(damaged)
    assert contents(disk, ".log") == logs
    assert restart(disk)[1] == []

    log.roll(at())
    log.on_high_watermark(log.log_end_offset)
    compact(log, ms=100)
    assert skipped_offsets(log) == aborted_offsets(log)


def test_a_flushed_segment_is_checked_after_a_crash_too() -> None:
    disk = a_closed_log()
    disk.remove(INDEX)
    assert skipped_offsets(opened(disk, recovery_point=7)[0]) == [0, 4]


def test_a_log_without_aborts_has_no_checksum_files() -> None:
    log = a_log(disk := MemoryDisk())
    transact(log, True)
    log.roll(at())
    log.close(at())
    restart(disk)
    assert not contents(disk, ".txncrc")


@pytest.mark.parametrize("content", [None, b"", bytes(20)], ids=["lost", "empty", "zeros"])
def test_an_index_without_a_usable_checksum_is_kept_and_protected_from_then_on(content: bytes | None) -> None:
    disk = a_closed_log()
    disk.remove(CHECKSUM)
    if content is not None:
        disk.replace(CHECKSUM, content)
    assert restart(disk)[1] == []

    disk.remove(INDEX)
    assert skipped_offsets(restart(disk)[0]) == [0, 4]


class FullDisk(MemoryDisk):
    """Has no room for new files once `is_full` is set."""

    is_full = False

    def open(self, path: str) -> MemoryFile:
        if self.is_full and not self.exists(path):
            raise OSError(ENOSPC, "No space left on device", path)
        return super().open(path)


def test_an_index_without_a_checksum_does_not_prevent_startup_on_a_full_disk() -> None:
    log = a_log(disk := FullDisk(), **CONFIG)
    transact(log, False)
    log.close(at())
    disk.remove(CHECKSUM)
    disk.is_full = True
    assert skipped_offsets(restart(disk)[0]) == [0]


def test_a_checksum_from_before_another_program_changed_the_segment_is_replaced_silently() -> None:
    disk = a_closed_log(is_rolled=False)
    outdated = disk.read_all(CHECKSUM)
    log, _ = restart(disk)
    transact(log, False)
    log.close(at())
    current = disk.read_all(CHECKSUM)
    disk.replace(CHECKSUM, outdated)

    assert restart(disk)[1] == []
    assert disk.read_all(CHECKSUM) == current


def test_a_checksum_is_removed_with_its_segment() -> None:
    disk = a_closed_log()
    assert disk.exists(CHECKSUM)
    log, _ = restart(disk)
    log.advance_log_start(Offset(6))
    log.delete_before_log_start(at())
    assert not disk.exists(CHECKSUM)


@pytest.mark.parametrize("ending", ["roll", "truncation"])
def test_damage_while_the_node_runs_never_gets_a_matching_checksum(ending: str) -> None:
    log = a_log(disk := MemoryDisk())
    transact(log, False, True, False, False)
    disk.files[INDEX][9] ^= 4  # in the first producer id
    if ending == "truncation":
        log.truncate_to(Offset(6), at())
    log.roll(at())
    log.close(at())
    assert skipped_offsets(restart(disk)[0])[:2] == [0, 4]


def test_compaction_stops_at_an_index_that_was_damaged_while_the_node_runs() -> None:
    disk = a_closed_log()
    log, _ = restart(disk)
    log.on_high_watermark(log.log_end_offset)
    logs = contents(disk, ".log")
    disk.files[INDEX][9] ^= 4

    with pytest.raises(IndexDamaged):
        compact(log)
    assert contents(disk, ".log") == logs


def test_an_index_is_rebuilt_past_a_damaged_record_if_the_result_matches_the_checksum() -> None:
    disk = a_closed_log()
    disk.files[LOG][HEADER_SIZE + 8] ^= 1
    logs = contents(disk, ".log")
    del disk.files[INDEX][5:]

    assert skipped_offsets(restart(disk)[0]) == [0, 4]
    assert contents(disk, ".log") == logs


@pytest.mark.parametrize("is_rolled", [True, False])
def test_an_index_that_cannot_be_rebuilt_stops_its_readers_until_the_log_is_repaired(is_rolled: bool) -> None:
    disk = a_closed_log(is_rolled=is_rolled)
    producer_id_at = MAGIC_AT + 34
    disk.files[LOG][producer_id_at] ^= 2
    logs = contents(disk, ".log")
    disk.remove(INDEX)

    for _ in range(2):
        log, _ = restart(disk)
        assert contents(disk, ".log")[LOG].startswith(logs[LOG])
        with pytest.raises(CorruptBatch):
            log.aborted_transactions(Offset(4), Offset(5))
        transact(log, True)
        log.close(at())

    disk.files[LOG][producer_id_at] ^= 2
    assert skipped_offsets(restart(disk)[0]) == [0, 4]
