"""A compaction round works in short steps, accounts for its I/O, and notices changes between its steps."""

from collections.abc import Callable
from itertools import count, islice

import pytest

from ottla.protocol.ids import Offset
from ottla.protocol.records.compression import Codec
from ottla.server.core.log.compaction.cleanable import cleanable
from ottla.server.core.log.compaction.cleaner import Cleaning, CleaningAborted, NoRoomToClean, clean
from ottla.server.core.log.compaction.offset_map import OffsetMap
from ottla.server.core.log.files.disk_waits import DiskWait
from ottla.server.core.log.partition_log import PartitionLog
from tests.server.core.log.a_log import a_batch, a_log, a_transactional_batch, at, put_copy, put_marker, run
from tests.server.core.log.compaction.test_cleaner import COMPACT, kept, put_pairs, rolled, transactional
from tests.server.core.log.memory_disk import MemoryDisk
from tests.server.core.log.segments.test_many_aborts import count_lines
from tests.server.core.log.slow_disk import SlowDisk

MEGABYTE = 1 << 20


def a_round(log: PartitionLog, room_bytes: int = 1 << 40, transfers: list[int] | None = None) -> Cleaning:
    """Start a round, which adds the size of each read and write to `transfers`."""
    on_io = (transfers if transfers is not None else []).append
    return clean(cleanable(log, 0, log.log_end_offset, at()), OffsetMap(), at(), on_io, lambda: room_bytes)


def cleaned_sizes(disk: MemoryDisk) -> list[int]:
    """Return the sizes of the log files that compaction is writing."""
    return [len(content) for path, content in disk.files.items() if path.endswith(".log.cleaned")]


def count_pauses(log: PartitionLog, disk: MemoryDisk) -> tuple[int, int]:
    """Run a round, and return how often it pauses while mapping keys and while copying records."""
    is_copying = [bool(cleaned_sizes(disk)) for pause in a_round(log) if pause is None]
    return is_copying.count(False), is_copying.count(True)


def test_a_round_pauses_every_few_hundred_small_batches() -> None:
    log = a_log(disk := MemoryDisk(), **COMPACT)
    for _ in range(1_000):
        put_pairs(log, (b"a", b"1"))

    assert all(3 < pauses < 50 for pauses in count_pauses(rolled(log), disk))


def test_a_round_pauses_while_it_skips_large_aborted_batches() -> None:
    log = a_log(disk := MemoryDisk(), **COMPACT)
    for sequence in range(10):
        transactional(log, 1, (b"a", bytes(MEGABYTE // 2)), sequence=sequence)
    put_marker(log, producer=1, committed=False)

    assert min(count_pauses(rolled(log), disk)) > 1


def a_log_of_aborts(transactions: int, spacing: int) -> PartitionLog:
    """Return a log in which an aborted transaction starts every `spacing` offsets."""
    log = a_log(**COMPACT)
    for sequence in range(transactions):
        put_copy(log, a_transactional_batch(b"x", producer=1, sequence=sequence), sequence * spacing)
        put_marker(log, producer=1, committed=False)
    return rolled(log)


def test_the_cost_of_a_round_is_linear_in_the_number_of_aborts() -> None:
    def cost_of(transactions: int) -> int:
        steps = a_round(a_log_of_aborts(transactions, spacing=2))
        return count_lines(lambda: list(steps))

    assert cost_of(80) < 5 * cost_of(20)


def test_a_step_does_not_look_up_the_aborts_of_the_whole_segment() -> None:
    def cost_of(transactions: int) -> int:
        steps = a_round(a_log_of_aborts(transactions, spacing=100))
        return count_lines(lambda: next(steps))

    assert cost_of(1_000) < 1.2 * cost_of(150)


def test_a_round_pauses_for_each_small_segment() -> None:
    log = a_log(disk := MemoryDisk(), **COMPACT)
    for _ in range(5):
        put_pairs(log, (b"a", b"1"))
        rolled(log)

    assert sum(count_pauses(log, disk)) >= 5


def test_a_round_reads_and_writes_in_small_chunks_and_reports_them_all() -> None:
    log = a_log(disk := SlowDisk(), **COMPACT)
    for number in range(30):
        put_pairs(log, (b"%d" % (number % 25), bytes(MEGABYTE // 10)))
    size_before = rolled(log).size
    disk.reads.clear()
    transfers: list[int] = []

    result, _ = run(a_round(log, transfers=transfers))

    assert (result.bytes_read, result.bytes_written) == (size_before, log.size)
    assert sum(transfers) == sum(size for path, size in disk.reads if path.endswith(".log")) + log.size
    assert max(transfers) < MEGABYTE // 2


def test_a_round_needs_exactly_the_room_for_the_retained_records() -> None:
    log = a_log(**COMPACT)
    put_pairs(log, (b"a", b"1"))
    size = rolled(log).size

    with pytest.raises(NoRoomToClean):
        run(a_round(log, room_bytes=size - 1))
    run(a_round(log, room_bytes=size))

    assert kept(log) == [(0, b"a", b"1")]


def a_cold_log(disk: SlowDisk, value_bytes: int = 1) -> PartitionLog:
    """Return a serving log with two inactive segments, whose contents aren't cached."""
    log = a_log(disk, **COMPACT)
    for value in (b"old", bytes(value_bytes)):
        put_copy(log, a_batch(value, key=b"a", compression=Codec.ZSTD), log.log_end_offset)
        rolled(log)
    log.use_workers()
    disk.run_later()
    disk.evict()
    return log


def test_a_round_waits_for_the_disk_instead_of_blocking() -> None:
    log = a_cold_log(disk := SlowDisk())

    for pause in a_round(log):
        if isinstance(pause, DiskWait):
            disk.run_later()
        else:
            disk.evict()

    assert disk.blocking_reads == []
    assert not log.changes.is_busy
    assert kept(log) == [(1, b"a", b"\0")]


def truncate(log: PartitionLog) -> None:
    log.truncate_fully_and_start_at(Offset(0), at())


def delete_log(log: PartitionLog) -> None:
    log.rename_for_deletion(at())


def delete_segments(log: PartitionLog) -> None:
    log.advance_log_start(log.log_end_offset)
    assert log.delete_expired(at(), log.log_end_offset)


@pytest.mark.parametrize("change", [truncate, delete_log, delete_segments])
def test_a_change_during_any_pause_aborts_the_round(change: Callable[[PartitionLog], None]) -> None:
    """The large value is decompressed by a worker, which is one more kind of pause."""
    for pauses_before in count():
        log = a_cold_log(disk := SlowDisk(), value_bytes=6 * MEGABYTE)
        steps = a_round(log)
        disk.run_steps(islice(steps, pauses_before))
        if not list(islice(steps, 1)):
            break
        if change is delete_segments and len(log.segments) == 2:
            break  # the segments have been swapped, so the round no longer uses them

        change(log)
        disk.run_later()
        with pytest.raises(CleaningAborted):
            disk.run_steps(steps)

    assert pauses_before > 5


def a_round_after_an_abandoned_one(log: PartitionLog, disk: SlowDisk) -> Cleaning:
    """Return a round that starts while the files of an earlier round are still being removed."""
    put_pairs(log, (b"a", b"1"), (b"a", b"2"))
    rolled(log).use_workers()
    disk.run_later()

    abandoned = a_round(log)
    while not cleaned_sizes(disk):
        next(abandoned)
    abandoned.close()
    return a_round(log)


def test_the_cleanup_of_an_abandoned_round_does_not_remove_the_files_of_the_next_one() -> None:
    log = a_log(disk := SlowDisk(), **COMPACT)

    disk.run_steps(a_round_after_an_abandoned_one(log, disk))

    assert kept(log) == [(1, b"a", b"2")]


def test_a_round_creates_no_files_if_the_log_is_deleted_while_it_waits_for_that_cleanup() -> None:
    log = a_log(disk := SlowDisk(), **COMPACT)
    steps = a_round_after_an_abandoned_one(log, disk)
    next(steps)
    delete_log(log)
    disk.run_later()

    with pytest.raises(CleaningAborted):
        disk.run_steps(steps)
    assert cleaned_sizes(disk) == []
