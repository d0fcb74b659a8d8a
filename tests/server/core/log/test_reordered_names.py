"""A power cut, even during startup, may keep any subset of the unsynced renames and removals."""

from collections.abc import Iterator
from contextlib import suppress
from itertools import product

import pytest

from ottla.protocol.ids import Offset
from ottla.server.core.log.compaction.cleanable import cleanable
from ottla.server.core.log.compaction.cleaner import clean
from ottla.server.core.log.compaction.offset_map import OffsetMap
from ottla.server.core.log.partition_log import PartitionLog
from tests.server.core.log.a_log import (
    FOLDER,
    a_batch,
    a_log,
    an_idempotent_batch,
    at,
    contents,
    opened,
    put,
    put_marker,
)
from tests.server.core.log.crashing_disk import Crash, CrashingDisk
from tests.server.core.log.memory_disk import MemoryDisk, MemoryFile

Files = frozenset[tuple[str, bytes]]
END = 6
IRRELEVANT = (".deleted", ".snapshot")


class ReorderingDisk(MemoryDisk):
    """Collects the files that a power cut can leave. Each rename is atomic, and contents are never lost."""

    def __init__(self, files: Files, irrelevant: tuple[str, ...] = IRRELEVANT) -> None:
        super().__init__()
        self._irrelevant = irrelevant
        self.files = {path: bytearray(data) for path, data in files}
        self.outcomes: set[Files] = set()
        self._durable = dict(self.files)
        self._changes: list[tuple[str | None, str | None, bytearray]] = []

    def open(self, path: str) -> MemoryFile:
        if path not in self.files:
            self._changes.append((None, path, self.files.setdefault(path, bytearray())))
        return super().open(path)

    def rename(self, old: str, new: str, *, durable: bool = True) -> None:
        self._changes.append((old, new, self.files[old]))
        super().rename(old, new)
        if durable:
            self.sync_dir(FOLDER)

    def remove(self, path: str) -> None:
        if path in self.files:
            self._changes.append((path, None, self.files.pop(path)))

    def sync_dir(self, path: str) -> None:
        for survives in product((False, True), repeat=len(self._changes)):
            files: dict[str | None, bytearray] = dict(self._durable.items())
            for (old, new, data), is_kept in zip(self._changes, survives, strict=True):
                if is_kept:
                    files.pop(old, None)
                    files[new] = data
            kept = {
                name: data for name, data in files.items() if name and not name.endswith(self._irrelevant)
            }
            self.outcomes.add(frozenset((name, bytes(data)) for name, data in kept.items()))
        self._durable, self._changes = dict(self.files), []


def a_dirty_log(disk: MemoryDisk) -> PartitionLog:
    """Return a log whose first segment has an aborted transaction and an overwritten record."""
    log = a_log(disk, cleanup_policy=frozenset({"compact"}), index_interval_bytes=1)
    put(log, a_batch(b"old" * 9, key=b"a", ms=9))
    put(log, an_idempotent_batch(b"aborted", key=b"b", sequence=0, transactional=True))
    put_marker(log, producer=1, committed=False)
    for key in (b"a", b"b", b"c"):
        put(log, a_batch(b"new", key=key, ms=1))
    log.roll(at())
    disk.run_later()
    return log


def started(disk: MemoryDisk) -> PartitionLog:
    return opened(disk, recovery_point=END, index_interval_bytes=1)[0]


def first_segment(log: PartitionLog) -> object:
    segment = log.segments.first
    return tuple(contents(log)), tuple(segment.index.entries), segment.largest, *segment.transactions.entries


def after_power_cuts(files: Files) -> Iterator[PartitionLog]:
    """Yield the log after a start, and after each power cut in that start."""
    disk = ReorderingDisk(files)
    yield started(disk)
    disk.sync_dir(FOLDER)
    yield from (started(ReorderingDisk(outcome)) for outcome in disk.outcomes)


def test_two_power_cuts_during_compaction_leave_either_the_old_or_the_new_segment() -> None:
    disk = ReorderingDisk(frozenset())
    log = a_dirty_log(disk)
    old = first_segment(log)
    for pause in clean(cleanable(log, 0, Offset(END), at()), OffsetMap(), at()):
        if pause is not None:
            disk.sync_dir(FOLDER)
            disk.outcomes.clear()
    found = {first_segment(each) for files in disk.outcomes for each in after_power_cuts(files)}
    assert found == {old, first_segment(log)}


def test_a_power_cut_during_a_full_truncation_leaves_no_transaction_without_its_records() -> None:
    """No marker would ever end that transaction, because the leader has never seen it."""
    disk = ReorderingDisk(frozenset(), irrelevant=(".deleted",))
    log = a_log(disk)
    put(log, an_idempotent_batch(b"diverged", sequence=0, transactional=True))
    log.close(at())  # writes a snapshot at the offset where the log will restart
    disk.outcomes.clear()

    log.truncate_fully_and_start_at(Offset(1), at())
    disk.sync_dir(FOLDER)

    logs = [opened(ReorderingDisk(files))[0] for files in disk.outcomes]
    assert {(len(contents(each)), len(each.producers())) for each in logs} == {(1, 1), (0, 0)}


def test_an_interrupted_index_rebuild_keeps_aborted_transactions() -> None:
    for changes, has_power in product(range(1, 20), (True, False)):
        disk = CrashingDisk()
        whole = first_segment(a_dirty_log(disk))
        disk.remove(f"{FOLDER}/{0:020d}.index")
        disk.revive()
        disk.crash_at = disk.changes_made + changes
        with suppress(Crash):
            started(disk)
        if not has_power:
            disk.sync_dir(FOLDER)
            disk.cut_power(lambda unsynced: unsynced[:1])
        disk.revive()
        assert first_segment(started(disk)) == whole


def test_a_power_cut_after_epoch_repair_keeps_aborted_transactions() -> None:
    disk = CrashingDisk()
    whole = first_segment(a_dirty_log(disk))
    disk.replace(f"{FOLDER}/leader-epoch-checkpoint", b"damaged")
    disk.revive()
    started(disk)
    disk.cut_power(lambda unsynced: unsynced[:1])
    assert first_segment(started(disk)) == whole


def test_a_kill_before_the_copy_of_a_lent_segment_is_named_durably_leaves_that_to_recovery() -> None:
    """Otherwise, a power cut could bring back the original in front of a newer segment."""

    class KilledInRename(ReorderingDisk):
        def rename(self, old: str, new: str, *, durable: bool = True) -> None:
            super().rename(old, new, durable=False)
            raise Crash

    disk = KilledInRename(frozenset())
    log = a_log(disk)
    put(log, a_batch(b"common"))
    put(log, a_batch(b"stale"))
    log.sync()
    log.segments.active.lent_end = log.size
    with pytest.raises(Crash):
        log.truncate_to(Offset(1), at())

    opened(disk)
    disk.outcomes.clear()
    disk.sync_dir(FOLDER)
    assert {opened(ReorderingDisk(files))[0].log_end_offset for files in disk.outcomes} == {1}
