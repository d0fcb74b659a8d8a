"""Tests for log recovery after a process kill or a power cut at any write.

Each test runs a short history once per disk change, and crashes at that change. A kill never loses an
appended record. A power cut loses only the latest records, and none below the recovery point. If the log may
have gaps, as it does after compaction, segment tails may also be missing. A second recovery changes nothing,
and the indexes match rebuilt ones.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import pairwise
from random import Random
from typing import Any

import pytest

from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.server.core.log.compaction.cleanable import cleanable
from ottla.server.core.log.compaction.cleaner import clean
from ottla.server.core.log.compaction.offset_map import OffsetMap
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.runtime.quorum.metadata_log import MetadataLog
from tests.server.core.log.a_log import (
    START_MS,
    a_batch,
    a_log,
    a_transactional_batch,
    an_idempotent_batch,
    at,
    contents,
    opened,
    put,
    put_copy,
    put_each,
    put_marker,
)
from tests.server.core.log.crashing_disk import Change, Crash, CrashingDisk, Survivors

SMALL: dict[str, Any] = {"segment_bytes": 420, "index_interval_bytes": 100, "file_delete_delay_ms": 0}
COMPACT: dict[str, Any] = {**SMALL, "cleanup_policy": frozenset({"compact"})}


@dataclass
class Ledger:
    """The acknowledged state at the crash. `pending` records may or may not be in the log."""

    written: dict[int, bytes | None] = field(default_factory=dict)
    pending: dict[int, bytes | None] = field(default_factory=dict)
    flushed: int = 0
    end: int = 0
    log_start: int = 0
    keys: dict[int, bytes] = field(default_factory=dict)
    ghosts: dict[int, bytes | None] = field(default_factory=dict)
    """Truncated records, which a power cut can restore until the next sync."""


def note_append(
    ledger: Ledger, log: PartitionLog, batch: bytearray, values: Sequence[bytes | None], **more: Any
) -> None:
    ledger.pending = {log.log_end_offset + i: value for i, value in enumerate(values)}
    put(log, batch, **more)
    ledger.written |= ledger.pending
    ledger.pending, ledger.end = {}, log.log_end_offset


def sync(disk: CrashingDisk, log: PartitionLog, ledger: Ledger) -> None:
    log.sync_later(lambda error: None)
    disk.run_later()
    ledger.flushed = log.recovery_point


def producing(disk: CrashingDisk, ledger: Ledger) -> None:
    """Run all kinds of appends, rolls, syncs, new epochs and retention."""
    log = a_log(disk, retention_ms=1_000, **SMALL)
    for number in range(9):
        value = b"v%d" % number * 8
        note_append(ledger, log, an_idempotent_batch(value, sequence=number), [value], epoch=number // 4)
        if number % 3 == 0:
            transactional = a_transactional_batch(b"t%d" % number, producer=7, sequence=number // 3)
            note_append(ledger, log, transactional, [b"t%d" % number], epoch=number // 4)
            put_marker(log, producer=7, committed=number == 3, leader_epoch=number // 4)
            ledger.end = log.log_end_offset
        if number % 4 == 2:
            sync(disk, log, ledger)
    late = a_batch(b"late", ms=5_000)
    note_append(ledger, log, late, [b"late"], epoch=2, now=at(5_000))
    log.delete_expired(at(5_000), log.log_end_offset)
    ledger.log_start = log.log_start_offset
    log.delete_expired(at(5_001), log.log_end_offset)
    disk.run_later()
    sync(disk, log, ledger)
    note_append(ledger, log, a_batch(b"last"), [b"last"], epoch=2)
    log.close(at(5_001))
    ledger.flushed = log.log_end_offset


def compacting(disk: CrashingDisk, ledger: Ledger) -> None:
    """Append records with few keys, and compact the log in between."""
    log = a_log(disk, **COMPACT)
    cleaned = 0
    for number in range(14):
        key, value = b"k%d" % (number % 3), None if number == 7 else b"v%d" % number * 10
        ledger.keys[log.log_end_offset] = key
        note_append(ledger, log, build_batch([Record(0, START_MS, key, value)]), [value])
        disk.run_later()
        if number % 5 == 4:
            sync(disk, log, ledger)
            steps = clean(cleanable(log, cleaned, log.log_end_offset, at()), OffsetMap(), at())
            for pause in steps:
                for file in pause if isinstance(pause, list) else ():
                    file.sync()
            log.delete_expired(at(1), log.log_end_offset)
            disk.run_later()


def following(disk: CrashingDisk, ledger: Ledger) -> None:
    """Append and truncate like a follower. `written` must be in the log, `pending` can be."""
    log = a_log(disk, **SMALL)
    for epoch, (count, cut) in enumerate([(6, 6), (5, 3), (4, 2), (3, 7)]):
        for _ in range(count):
            offset = log.log_end_offset
            value = b"e%d.%d" % (epoch, offset) * 6
            batch = build_batch(
                [Record(offset, START_MS, None, value)], base_offset=offset, leader_epoch=epoch
            )
            ledger.pending = {offset: value}
            log.append_as_follower(batch, LeaderEpoch(epoch), at())
            ledger.written[offset] = value
            ledger.pending, ledger.end = {}, log.log_end_offset
        sync(disk, log, ledger)
        assert log.recovery_point == log.log_end_offset
        ledger.ghosts = {offset: value for offset, value in ledger.written.items() if offset >= cut}
        ledger.written = {offset: value for offset, value in ledger.written.items() if offset < cut}
        ledger.flushed = min(ledger.flushed, cut)
        log.truncate_to(Offset(cut), at())
        ledger.pending, ledger.end = {}, log.log_end_offset
    ledger.ghosts |= ledger.written
    ledger.written, ledger.flushed = {}, 0
    log.truncate_fully_and_start_at(Offset(40), at())
    ledger.log_start = 40
    for base in (40, 41):
        value = b"anew%d" % base
        batch = build_batch([Record(base, START_MS, None, value)], base_offset=base, leader_epoch=9)
        ledger.pending = {base: value}
        log.append_as_follower(batch, LeaderEpoch(9), at())
        ledger.written[base], ledger.pending = value, {}
    sync(disk, log, ledger)
    disk.open(f"{log.directory}/one more chance to stop")


def none(changes: Sequence[Change]) -> Sequence[Change]:
    return ()


def every(changes: Sequence[Change]) -> Sequence[Change]:
    return changes


def torn(changes: Sequence[Change]) -> Sequence[Change]:
    """The last change reached the disk only in part."""
    if not changes or changes[-1][1] is None:
        return changes
    position, data = changes[-1]
    assert data is not None
    return [*changes[:-1], (position, data[: len(data) * 2 // 3])]


def overtaken(changes: Sequence[Change]) -> Sequence[Change]:
    """Later writes reached the disk before earlier ones."""
    return changes[1:]


def chance(changes: Sequence[Change]) -> Sequence[Change]:
    random = Random(len(changes))
    return [change for change in changes if random.random() < 0.6]


POWER_CUTS: list[Survivors] = [none, every, torn, overtaken, chance]
History = Callable[[CrashingDisk, Ledger], None]


def crashed(history: History, crash_at: int) -> tuple[CrashingDisk, Ledger, bool]:
    """Return the disk and the expected state at the crash, and whether there was one."""
    disk, ledger = CrashingDisk(crash_at), Ledger()
    try:
        history(disk, ledger)
    except Crash:
        return disk, ledger, True
    return disk, ledger, False


def restart(
    disk: CrashingDisk, ledger: Ledger, config: dict[str, Any], *, has_gaps: bool = True
) -> PartitionLog:
    """Recover twice. The second recovery must change nothing."""
    where: dict[str, Any] = {
        "log_start": ledger.log_start,
        "recovery_point": ledger.flushed,
        "now": at(5_001),
        "has_gaps": has_gaps,
    }
    opened(disk, **where, **config)
    disk.run_later()
    once = {path: bytes(data) for path, data in disk.files.items()}
    log, facts = opened(disk, **where, **config)
    assert not [fact for fact in facts if type(fact).__name__ == "TruncatedSegment"]
    assert {path: bytes(data) for path, data in disk.files.items()} == once
    check_indexes(disk, log, config, has_gaps)
    return log


def check_indexes(disk: CrashingDisk, log: PartitionLog, config: dict[str, Any], has_gaps: bool) -> None:
    """Check that the indexes are the same as if they were rebuilt from the whole log."""
    found = {path: bytes(data) for path, data in disk.files.items() if path.endswith(("index", ".snapshot"))}
    fresh = CrashingDisk()
    fresh.files = {
        path: bytearray(data)
        for path, data in disk.files.items()
        if path.endswith((".log", "leader-epoch-checkpoint"))
    }
    again, _ = opened(fresh, log_start=log.log_start_offset, now=at(5_001), has_gaps=has_gaps, **config)
    assert [e.start_offset for e in again.epochs.entries()] == [e.start_offset for e in log.epochs.entries()]
    for path, data in found.items():
        if path.endswith((".index", ".timeindex")):
            assert bytes(fresh.files[path]) == data, path
    assert [s.transactions.entries for s in again.segments] == [s.transactions.entries for s in log.segments]


def steps_of(history: History) -> int:
    disk = CrashingDisk()
    history(disk, Ledger())
    return disk.changes_made


def check_prefix(log: PartitionLog, ledger: Ledger, at_least: int) -> None:
    """Check that the log has all data records below its end, and ends at `at_least` or later."""
    assert log.log_end_offset >= at_least
    may = [ledger.written, ledger.pending, ledger.ghosts]
    found = {record.offset: record.value for record in contents(log)}
    must = {offset for offset in ledger.written if log.log_start_offset <= offset < log.log_end_offset}
    assert must - lost_ends(log, at_least) <= set(found)
    for offset, value in found.items():
        assert value in [values[offset] for values in may if offset in values]


def lost_ends(log: PartitionLog, synced: int) -> set[int]:
    """Return the offsets from `synced` on that are missing at the ends of segments."""
    return {
        offset
        for before, segment in pairwise(log.segments)
        for offset in range(max(synced, before.next_offset()), segment.base_offset)
    }


@pytest.mark.parametrize("history", [producing, following])
def test_no_record_is_lost_if_the_process_is_killed(history: History) -> None:
    for crash_at in range(1, steps_of(history) + 1):
        disk, ledger, stopped = crashed(history, crash_at)
        assert stopped
        disk.revive()
        check_prefix(restart(disk, ledger, SMALL), ledger, ledger.end if history is producing else 0)


@pytest.mark.integration
@pytest.mark.parametrize("survivors", POWER_CUTS)
@pytest.mark.parametrize("history", [producing, following])
@pytest.mark.parametrize("has_gaps", [False, True])
def test_a_power_cut_loses_no_record_below_the_recovery_point(
    history: History, survivors: Survivors, has_gaps: bool
) -> None:
    for crash_at in range(1, steps_of(history) + 1):
        disk, ledger, _ = crashed(history, crash_at)
        disk.cut_power(survivors)
        log = restart(disk, ledger, SMALL, has_gaps=has_gaps)
        check_prefix(log, ledger, ledger.flushed)
        assert has_gaps or not lost_ends(log, 0)


def test_deleted_records_are_intact_if_a_power_cut_restores_them() -> None:
    """The checkpoint of the recovery point can be newer than that of the log's start."""
    disk = CrashingDisk()
    log = a_log(disk, segment_bytes=300)
    for _ in range(9):
        put(log, a_batch(b"x" * 50))
    log.advance_log_start(Offset(8))
    disk.run_later()
    disk.cut_power(torn)
    again, _ = opened(disk, recovery_point=log.recovery_point, segment_bytes=300)
    assert [record.offset for record in contents(again)][:8] == list(range(8))


def test_batches_that_recovery_removed_do_not_return_after_a_second_power_cut() -> None:
    disk = CrashingDisk()
    log = a_log(disk)
    for value in (b"a", b"b", b"c"):
        put(log, a_batch(value))
    first_batch = log.segments.active.file.read(0, log.size // 3)
    log.segments.active.file.write(0, bytes(len(first_batch)))
    disk.revive()

    again, _ = opened(disk)
    assert again.log_end_offset == 0
    again.segments.active.file.write(0, first_batch)  # as a follower fetches it again
    disk.cut_power(lambda changes: [change for change in changes if change[1] is not None])

    assert [record.value for record in contents(opened(disk)[0])] == [b"a"]


def a_truncated_follower(disk: CrashingDisk) -> PartitionLog:
    """Return a log that has just removed its second record, which was on disk."""
    log = a_log(disk)
    put_copy(log, a_batch(b"common"), 0)
    put_copy(log, a_batch(b"stale"), 1)
    log.sync()
    log.truncate_to(Offset(1), at())
    return log


@pytest.mark.parametrize("rolls", [False, True])
def test_a_power_cut_does_not_put_a_truncated_batch_before_those_of_the_new_leader(rolls: bool) -> None:
    """The last epoch would match the leader's, so the follower would never notice the difference."""
    disk = CrashingDisk()
    log = a_truncated_follower(disk)
    put_copy(log, a_batch(b"fresh"), 1, epoch=1)
    if rolls:
        log.roll(at())
    put_copy(log, a_batch(b"last"), 2, epoch=1)
    disk.sync_dir(log.directory)
    disk.cut_power(
        lambda changes: [(position, data) for position, data in changes if b"last" in (data or b"")]
    )

    assert [record.value for record in contents(opened(disk, has_gaps=False)[0])] == [b"common"]


def test_a_power_cut_does_not_put_a_truncated_batch_below_the_checkpointed_high_watermark() -> None:
    disk = CrashingDisk()
    log = a_truncated_follower(disk)
    put_copy(log, a_batch(b"fresh"), 1, epoch=1)
    disk.cut_power(none)

    assert [record.value for record in contents(opened(disk, high_watermark=2)[0])] == [b"common"]


def test_a_power_cut_does_not_undo_a_truncation_of_the_metadata_log() -> None:
    disk = CrashingDisk()
    log = a_log(disk)
    put_each(log, [b"common", b"stale"])
    log.sync()

    disk.run_steps(MetadataLog(disk, log.directory, log, at).truncate_to(1))
    disk.cut_power(none)

    assert [record.value for record in contents(opened(disk)[0])] == [b"common"]


@pytest.mark.parametrize("syncs", range(3))
@pytest.mark.parametrize("is_recovering", [False, True])
def test_a_kill_before_a_truncation_is_synced_does_not_let_a_later_power_cut_undo_it(
    syncs: int, is_recovering: bool
) -> None:
    disk = CrashingDisk()
    log = a_log(disk)
    put_copy(log, a_batch(b"common"), 0)
    common_size = log.size
    put_copy(log, a_batch(b"stale"), 1)
    put_copy(log, a_batch(b"stale"), 2)
    if is_recovering:
        log.segments.active.file.write(common_size, bytes(20))
    log.sync()

    disk.killed_at_sync = syncs
    with suppress(Crash):
        opened(disk) if is_recovering else log.truncate_to(Offset(1), at())
    disk.killed_at_sync = None
    put_copy(opened(disk)[0], a_batch(b"fresh"), 1)
    disk.cut_power(lambda changes: [change for change in changes if change[1] is not None])

    assert [record.value for record in contents(opened(disk)[0])] == [b"common", b"fresh"]


def table(ledger: Ledger, log: PartitionLog) -> dict[bytes, bytes]:
    """Return the latest value of each key in the records that are left."""
    everything = ledger.written | ledger.pending
    left = set(range(log.log_end_offset)) - lost_ends(log, ledger.flushed)
    state: dict[bytes, bytes] = {}
    for offset in sorted(left & set(everything)):
        value = everything[offset]
        if value is None:
            state.pop(ledger.keys[offset], None)
        else:
            state[ledger.keys[offset]] = value
    return state


def state_of(log: PartitionLog) -> dict[bytes, bytes]:
    state: dict[bytes, bytes] = {}
    for record in contents(log):
        assert record.key is not None
        if record.value is None:
            state.pop(record.key, None)
        else:
            state[record.key] = record.value
    return state


@pytest.mark.integration
@pytest.mark.parametrize("survivors", [None, *POWER_CUTS])
def test_a_crash_during_compaction_loses_no_value(survivors: Survivors | None) -> None:
    for crash_at in range(1, steps_of(compacting) + 1):
        disk, ledger, _ = crashed(compacting, crash_at)
        if survivors is None:
            disk.revive()
        else:
            disk.cut_power(survivors)
        log = restart(disk, ledger, COMPACT)
        assert log.log_end_offset >= (ledger.end if survivors is None else ledger.flushed)
        assert state_of(log) == table(ledger, log)
        names = disk.list(log.directory)
        assert not [name for name in names if name.endswith((".cleaned", ".swap"))]


def test_a_log_remains_usable_after_the_disk_fills_up() -> None:
    """The disk is full in the middle of a batch, and later has space again."""
    disk = CrashingDisk()
    log = a_log(disk)
    put(log, a_batch(b"a"))
    disk.crash_at = disk.changes_made + 1
    with pytest.raises(Crash):
        put(log, a_batch(b"lost" * 10))
    disk.crash_at = None
    put(log, a_batch(b"b"))
    assert [record.value for record in contents(log)] == [b"a", b"b"]
    again, _ = opened(disk)
    assert [record.value for record in contents(again)] == [b"a", b"b"]


@pytest.mark.parametrize("changes", range(1, 8))
def test_a_kill_during_local_retention_keeps_the_producers_of_tiered_segments(changes: int) -> None:
    tiered: dict[str, Any] = {"remote_storage_enable": True, "local_retention_bytes": 0}
    disk = CrashingDisk()
    log = a_log(disk, **tiered)
    for producer in (1, 2):
        put(log, an_idempotent_batch(b"x", sequence=0, producer=producer))
        log.roll(at())
    log.sync()
    log.delete_copied(1, at())

    disk.crash_at = disk.changes_made + changes
    with suppress(Crash):
        log.delete_copied(2, at())
    disk.revive()

    # The checkpoint of the recovery point may be older than the deletion.
    recovered, _ = opened(disk, recovery_point=0, **tiered)
    assert sorted(entry.producer_id for entry in recovered.producers()) == [1, 2]
