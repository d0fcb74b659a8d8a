"""Compaction retains each key's latest record, preserves offsets, and skips open transactions."""

from collections.abc import Mapping
from itertools import islice
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.protocol.records.batch import LOG_APPEND_TIME
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.compression import Codec
from ottla.protocol.records.invalid_record import CorruptBatch, InvalidRecord
from ottla.protocol.records.records import Record
from ottla.server.core.log.compaction.cleanable import cleanable
from ottla.server.core.log.compaction.cleaner import Cleaned, CleaningAborted, clean, group_segments
from ottla.server.core.log.compaction.offset_map import OffsetMap
from ottla.server.core.log.config import FOREVER
from ottla.server.core.log.partition_log import PartitionLog
from tests.server.core.log.a_log import (
    FOLDER,
    START_MS,
    a_batch,
    a_log,
    at,
    contents,
    headers,
    opened,
    put,
    put_copy,
    put_marker,
    read_all,
    run,
)
from tests.server.core.log.memory_disk import MemoryDisk
from tests.server.core.log.segments.test_many_aborts import count_lines

COMPACT: dict[str, Any] = {"cleanup_policy": frozenset({"compact"}), "index_interval_bytes": 100}
HOUR_MS = 60 * 60 * 1000
Pair = tuple[bytes, bytes | None]


def put_pairs(log: PartitionLog, *pairs: Pair, ms: int = 0, **more: Any) -> None:
    """Return one batch of keys and values."""
    content = [Record(i, START_MS + ms, key, value) for i, (key, value) in enumerate(pairs)]
    put(log, build_batch(content, **more), at(ms))


def compact(
    log: PartitionLog, since: int = 0, ms: int = 0, high_watermark: int | None = None, memory: int = 1 << 20
) -> Cleaned:
    """Run one round of compaction on all inactive segments."""
    end = log.log_end_offset if high_watermark is None else Offset(high_watermark)
    result, synced = run(clean(cleanable(log, since, end, at(ms)), OffsetMap(memory), at(ms)))
    assert synced, "new files are synced before they take the place of others"
    return result


def kept(log: PartitionLog) -> list[tuple[int, bytes | None, bytes | None]]:
    return [(record.offset, record.key, record.value) for record in contents(log)]


def rolled(log: PartitionLog) -> PartitionLog:
    log.roll(at())
    return log


def test_the_last_record_of_every_key_is_retained() -> None:
    log = a_log(**COMPACT)
    put_pairs(log, (b"a", b"1"), (b"b", b"1"))
    put_pairs(log, (b"a", b"2"), (b"c", b"1"))
    result = compact(rolled(log))
    assert kept(log) == [(1, b"b", b"1"), (2, b"a", b"2"), (3, b"c", b"1")]
    assert (result.start_offset, result.end_offset) == (0, 4)
    assert (result.records_read, result.records_written) == (4, 3)


def test_a_large_segment_is_copied_in_several_steps() -> None:
    log = a_log(**COMPACT)
    put_pairs(log, *[(b"%d" % number, b"1") for number in range(3_000)])
    put_pairs(log, (b"0", b"2"))
    compact(rolled(log))
    assert [offset for offset, _, _ in kept(log)] == list(range(1, 3_001))


def test_the_active_segment_is_not_cleaned() -> None:
    log = a_log(**COMPACT)
    put_pairs(log, (b"a", b"1"))
    rolled(log)
    put_pairs(log, (b"a", b"2"))
    compact(log)
    assert kept(log) == [(0, b"a", b"1"), (1, b"a", b"2")]


def test_a_batch_that_keeps_all_its_records_is_copied_unchanged() -> None:
    log = a_log(**COMPACT)
    put_pairs(log, (b"a", b"1"), (b"b", b"2"), compression=Codec.ZSTD)
    before = read_all(rolled(log))
    compact(log)
    assert read_all(log) == before


@pytest.mark.parametrize("codec", Codec)
def test_a_partly_compacted_batch_keeps_its_offsets_codec_epoch_and_timestamps(codec: Codec) -> None:
    log = a_log(**COMPACT)
    content = [Record(i, START_MS + i, b"k%d" % (i % 2), b"v%d" % i, ((f"h{i}", b"x"),)) for i in range(5)]
    put(log, build_batch(content, compression=codec), epoch=7)
    compact(rolled(log))
    assert contents(log) == [content[3], content[4]]
    (header,) = headers(log)
    assert (header.base_offset, header.last_offset) == (0, 4)
    assert (header.compression, header.leader_epoch) == (codec, 7)


def test_compaction_keeps_log_append_time() -> None:
    log = a_log(message_timestamp_type=LOG_APPEND_TIME, **COMPACT)
    put_pairs(log, (b"a", b"1"), (b"a", b"2"))
    compact(rolled(log))
    (header,) = headers(log)
    assert (header.timestamp_type, header.max_timestamp) == (LOG_APPEND_TIME, START_MS)


def test_a_tombstone_is_removed_after_its_retention_period() -> None:
    log = a_log(delete_retention_ms=HOUR_MS, **COMPACT)
    put_pairs(log, (b"a", b"1"))
    put_pairs(log, (b"a", None))
    put_pairs(log, (b"z", b"end"))
    compact(rolled(log), ms=100)
    assert kept(log) == [(1, b"a", None), (2, b"z", b"end")]
    assert headers(log)[0].delete_horizon == START_MS + 100 + HOUR_MS
    assert contents(log)[0].timestamp == START_MS, "its own time is not touched"
    compact(log, since=3, ms=100 + HOUR_MS - 1)
    put_pairs(log, (b"y", b"1"))
    compact(rolled(log), since=3, ms=100 + HOUR_MS - 1)
    assert kept(log)[0] == (1, b"a", None)
    put_pairs(log, (b"x", b"1"))
    compact(rolled(log), since=4, ms=100 + HOUR_MS)
    assert kept(log)[0] == (2, b"z", b"end")


@pytest.mark.parametrize(
    ("retention_ms", "timestamp"), [(FOREVER, START_MS), (FOREVER - 1, -1), (HOUR_MS, START_MS - FOREVER)]
)
def test_a_tombstone_is_unchanged_if_its_batch_cannot_hold_the_delete_horizon(
    retention_ms: int, timestamp: int
) -> None:
    log = a_log(delete_retention_ms=retention_ms, **COMPACT)
    put(log, build_batch([Record(0, timestamp, b"a", b"1"), Record(1, timestamp, b"a", None)]), at(0))
    compact(rolled(log), ms=100)
    compact(log, ms=200)
    assert contents(log) == [Record(1, timestamp, b"a", None)]


def test_a_marker_stays_if_tombstones_are_retained_forever() -> None:
    log = a_log(delete_retention_ms=FOREVER, **COMPACT)
    put_marker(log, producer=1, committed=True)
    compact(rolled(log), ms=100)
    compact(log, ms=200)
    assert [header.record_count for header in headers(log)] == [1]


def test_the_delete_horizon_is_set_once() -> None:
    log = a_log(delete_retention_ms=HOUR_MS, **COMPACT)
    put_pairs(log, (b"a", None), (b"b", b"1"))
    compact(rolled(log), ms=100)
    put_pairs(log, (b"b", b"2"))
    compact(rolled(log), since=2, ms=5_000)
    (header, _) = headers(log)
    assert header.delete_horizon == START_MS + 100 + HOUR_MS
    assert kept(log) == [(0, b"a", None), (2, b"b", b"2")]


def test_the_last_batch_in_a_round_is_retained_even_if_empty() -> None:
    log = a_log(delete_retention_ms=0, **COMPACT)
    put_pairs(log, (b"a", b"1"))
    put_pairs(log, (b"a", None))
    compact(rolled(log), ms=1)
    put_pairs(log, (b"b", b"1"))
    compact(rolled(log), since=2, ms=10)
    assert [h.record_count for h in headers(log)] == [1]
    log = a_log(delete_retention_ms=0, **COMPACT)
    put_pairs(log, (b"a", None))
    compact(rolled(log), ms=1)
    compact(log, since=0, ms=2)
    (header,) = headers(log)
    assert (header.record_count, header.last_offset) == (0, 0)


def test_the_empty_last_batch_in_a_round_is_retained_after_other_batches() -> None:
    log = a_log(delete_retention_ms=0, **COMPACT)
    put_pairs(log, (b"a", b"1"))
    put_pairs(log, (b"b", None))
    compact(rolled(log), ms=1)
    compact(log, since=0, ms=2)
    assert [(h.last_offset, h.record_count) for h in headers(log)] == [(0, 1), (1, 0)]


def test_the_last_five_batches_from_an_active_producer_are_retained_even_if_empty() -> None:
    log = a_log(**COMPACT)
    for sequence in range(6):
        put_pairs(log, (b"a", b"1"), producer_id=5, producer_epoch=1, base_sequence=sequence)
    put_pairs(log, (b"a", b"2"))
    compact(rolled(log))
    assert kept(log) == [(6, b"a", b"2")]
    assert [(h.last_offset, h.record_count, h.last_sequence) for h in headers(log)] == [
        *((offset, 0, offset) for offset in range(1, 6)),
        (6, 1, -1),
    ]


def test_records_without_a_key_are_removed_and_counted() -> None:
    log = a_log(index_interval_bytes=100)
    put(log, build_batch([Record(0, START_MS, None, b"x"), Record(1, START_MS, b"k", b"v")]))
    log.update_config(a_log(**COMPACT).config)
    result = compact(rolled(log))
    assert kept(log) == [(1, b"k", b"v")]
    assert result.invalid_records == 1


def test_uncommitted_records_are_not_cleaned() -> None:
    log = a_log(segment_bytes=160, **COMPACT)
    for number in range(6):
        put_pairs(log, (b"a", b"%d" % number * 50))
    compact(log, high_watermark=3)
    assert [offset for offset, _, _ in kept(log)] == [2, 3, 4, 5]


def test_small_segments_are_merged() -> None:
    log = a_log(segment_bytes=400, **COMPACT)
    for number in range(20):
        put_pairs(log, (b"%d" % (number % 3), b"x" * 50))
    assert len(log.segments) > 5
    before = log.size
    compact(log)
    compact(log)
    assert log.segments.base_offsets[0] == 0
    assert len(log.segments) == 2
    assert log.size < before / 2
    # The last two are in the active segment, so they replace no records yet.
    assert [offset for offset, _, _ in kept(log)] == [15, 16, 17, 18, 19]


def test_compaction_continues_in_the_next_round_if_the_offset_map_is_full() -> None:
    log = a_log(**COMPACT)
    for number in range(12):
        put_pairs(log, (b"%d" % (number % 6), b"%d" % number))
    rolled(log)
    result = compact(log, memory=160 * 3)
    assert result.end_offset == 3
    while result.end_offset < 12:
        result = compact(log, since=result.end_offset, memory=160 * 3)
    assert [offset for offset, _, _ in kept(log)] == [6, 7, 8, 9, 10, 11]


def test_a_round_makes_progress_even_if_its_first_record_fills_the_offset_map() -> None:
    log = a_log(**COMPACT)
    put_pairs(log, (b"a", b"1"))
    put_pairs(log, (b"b", b"1"))

    assert compact(rolled(log), memory=1).end_offset == 1


def test_offsets_missing_from_the_end_of_a_segment_count_as_cleaned() -> None:
    log = a_log(**COMPACT)
    put_pairs(log, (b"a", b"1"))
    put_copy(log, a_batch(b"1", key=b"b"), offset=2**40)

    assert compact(log).end_offset == 2**40


def test_an_emptied_segment_is_dated_back_for_lookups_and_the_others_keep_their_last_write() -> None:
    log = a_log(disk := MemoryDisk(), segment_bytes=160, **COMPACT)
    for _ in range(2):
        put_pairs(log, (b"a", bytes(50)))

    emptied, kept = (segment.file.path for segment in log.segments)
    disk.modified_ms[kept] = 1_234

    compact(rolled(log))

    assert log.segments.first.size == 0
    assert disk.modified_ms == {f"{emptied}.cleaned": 0, f"{kept}.cleaned": 1_234, kept: 1_234}


def test_keys_of_any_length_are_distinguished() -> None:
    offsets = OffsetMap()
    keys = [b"", b"x", b"y" * 15, b"y" * 16, b"y" * 17, b"y" * 10_000]
    for offset, key in enumerate(keys):
        offsets.put(key, offset)
    assert [offsets.get(key) for key in keys] == list(range(6))
    assert offsets.get(b"z" * 16) == -1


# Transactions


def transactional(log: PartitionLog, producer: int, *pairs: Pair, sequence: int = 0) -> None:
    content = [Record(i, START_MS, key, value) for i, (key, value) in enumerate(pairs)]
    batch = build_batch(
        content, producer_id=producer, producer_epoch=0, base_sequence=sequence, transactional=True
    )
    put(log, batch)


def test_aborted_records_are_removed_and_do_not_supersede_other_records() -> None:
    log = a_log(**COMPACT)
    put_pairs(log, (b"a", b"1"))
    transactional(log, 1, (b"a", b"2"), (b"b", b"2"))
    put_marker(log, producer=1, committed=False)
    transactional(log, 1, (b"c", b"3"), sequence=2)
    put_marker(log, producer=1, committed=True)
    compact(rolled(log))
    assert kept(log) == [(0, b"a", b"1"), (4, b"c", b"3")]


def test_a_committed_record_supersedes_others_after_its_producer_has_aborted_a_transaction() -> None:
    log = a_log(**COMPACT)
    put_pairs(log, (b"a", b"1"))
    for sequence, committed in enumerate([False, True]):
        transactional(log, 1, (b"a", b"2"), sequence=sequence)
        put_marker(log, producer=1, committed=committed)

    compact(rolled(log))

    assert kept(log) == [(3, b"a", b"2")]


def test_an_abort_marker_is_retained_while_its_transaction_has_batches() -> None:
    log = a_log(delete_retention_ms=0, **COMPACT)
    transactional(log, 1, (b"a", b"1"))
    put_marker(log, producer=1, committed=False)
    put_pairs(log, (b"z", b"1"))
    compact(rolled(log), ms=1)
    # The empty data batch is retained because it is the producer's last, and so are the marker and its index
    # entry.
    assert [(h.is_control, h.record_count) for h in headers(log)] == [(False, 0), (True, 1), (False, 1)]
    assert log.aborted_transactions(Offset(0), Offset(3)) == [(1, 0)]


def test_a_commit_marker_is_removed_after_its_records_and_its_delete_horizon() -> None:
    log = a_log(delete_retention_ms=HOUR_MS, **COMPACT)
    transactional(log, 1, (b"a", b"1"))
    put_marker(log, producer=1, committed=True)
    transactional(log, 1, (b"a", b"2"), sequence=1)
    put_marker(log, producer=1, committed=True)
    put_pairs(log, (b"z", b"1"))
    compact(rolled(log), ms=100)
    # The records of the first transaction are superseded. Its marker has no delete horizon yet.
    assert [h.base_offset for h in headers(log)] == [1, 2, 3, 4]
    put_pairs(log, (b"y", b"1"))
    compact(rolled(log), since=5, ms=200)
    assert headers(log)[0].delete_horizon == START_MS + 200 + HOUR_MS
    put_pairs(log, (b"x", b"1"))
    compact(rolled(log), since=6, ms=200 + HOUR_MS)
    assert [h.base_offset for h in headers(log)][:2] == [2, 3]


def test_an_abort_marker_is_removed_after_its_records_and_its_delete_horizon() -> None:
    log = a_log(delete_retention_ms=HOUR_MS, **COMPACT)
    for sequence in range(2):
        transactional(log, 1, (b"a", b"1"), sequence=sequence)
        put_marker(log, producer=1, committed=False)
    put_pairs(log, (b"z", b"1"))
    compact(rolled(log), ms=100)
    assert [h.base_offset for h in headers(log)] == [1, 2, 3, 4]
    compact(log, ms=200)
    assert headers(log)[0].delete_horizon == START_MS + 200 + HOUR_MS
    compact(log, ms=200 + HOUR_MS)
    assert [h.base_offset for h in headers(log)] == [2, 3, 4]
    assert log.aborted_transactions(Offset(0), Offset(5)) == [(1, 2)]


def test_an_open_transaction_is_not_cleaned() -> None:
    log = a_log(segment_bytes=160, **COMPACT)
    put_pairs(log, (b"a", b"0" * 50))
    transactional(log, 1, (b"a", b"1" * 50))
    put_pairs(log, (b"a", b"2" * 50))
    put_pairs(log, (b"a", b"3" * 50))
    compact(log)
    assert [offset for offset, _, _ in kept(log)] == [0, 1, 2, 3]


# Concurrent changes


def test_a_round_is_aborted_if_the_log_is_truncated() -> None:
    disk = MemoryDisk()
    log = a_log(disk, segment_bytes=160, **COMPACT)
    for number in range(6):
        put_pairs(log, (b"a", b"%d" % number * 50))
    steps = clean(cleanable(log, 0, log.log_end_offset, at()), OffsetMap(), at())
    while next(steps) is None:
        pass
    log.truncate_to(Offset(0), at())
    with pytest.raises(CleaningAborted):
        list(steps)
    assert not any(name.endswith((".cleaned", ".swap")) for name in disk.list(FOLDER))
    assert log.log_end_offset == 0


@pytest.mark.parametrize("steps_before", [1, 2, 3])
def test_a_round_does_not_modify_a_recreated_log_with_the_same_name(steps_before: int) -> None:
    disk = MemoryDisk()
    log = a_log(disk, segment_bytes=160, **COMPACT)
    for number in range(4):
        put_pairs(log, (b"a", b"%d" % number * 50))
    steps = clean(cleanable(log, 0, log.log_end_offset, at()), OffsetMap(), at())
    list(islice(steps, steps_before))
    log.rename_for_deletion(at())
    put_pairs(a_log(disk), (b"b", b"new"))
    with pytest.raises(CleaningAborted):
        list(steps)
    assert kept(opened(disk)[0]) == [(0, b"b", b"new")]


@pytest.mark.parametrize("offsets", [(0, 0), (1, 0), (-1, 1), (0, 2)])
def test_a_round_rejects_invalid_record_offsets_stored_by_apache_kafka(offsets: tuple[int, int]) -> None:
    log = a_log(**COMPACT)
    batch = build_batch([Record(offset, START_MS, b"a", b"1") for offset in offsets], last_offset=1)
    log.append_as_follower(batch, LeaderEpoch(0), at())
    with pytest.raises(InvalidRecord, match="offset"):
        compact(rolled(log))


@pytest.mark.parametrize("base_offset", [0, 2, 7])
def test_a_round_rejects_a_corrupt_base_offset_that_the_checksum_does_not_cover(base_offset: int) -> None:
    disk = MemoryDisk()
    log = a_log(disk, **COMPACT)
    put_pairs(log, (b"a", b"1"))
    position = log.size
    put_pairs(log, (b"a", b"2"))
    rolled(log)
    disk.files[f"{FOLDER}/{0:020d}.log"][position : position + 8] = base_offset.to_bytes(8)
    with pytest.raises(CorruptBatch, match="offset"):
        compact(log)


def test_an_aborted_round_leaves_no_files() -> None:
    disk = MemoryDisk()
    log = a_log(disk, **COMPACT)
    put_pairs(log, (b"a", b"1"), (b"a", b"2"))
    rolled(log)
    steps = clean(cleanable(log, 0, log.log_end_offset, at()), OffsetMap(), at())
    while next(steps) is None:
        pass
    steps.close()
    assert not any(name.endswith((".cleaned", ".swap")) for name in disk.list(FOLDER))
    assert len(kept(log)) == 2


def test_a_corrupt_batch_is_not_rewritten_with_a_valid_checksum() -> None:
    disk = MemoryDisk()
    log = a_log(disk, **COMPACT)
    put_pairs(log, (b"a", b"1"), (b"a", b"2"))
    rolled(log)
    disk.files[f"{FOLDER}/{0:020d}.log"][-3] ^= 1
    with pytest.raises(CorruptBatch):
        compact(log)


@pytest.mark.parametrize("left", [0, 5, 12, 40])
def test_a_round_rejects_a_file_with_a_truncated_last_batch(left: int) -> None:
    disk = MemoryDisk()
    log = a_log(disk, **COMPACT)
    put_pairs(log, (b"a", b"1"))
    position = log.size
    put_pairs(log, (b"a", b"2"))
    rolled(log)
    del disk.files[f"{FOLDER}/{0:020d}.log"][position + left :]
    with pytest.raises(CorruptBatch, match="truncated"):
        compact(log)


def test_batches_of_very_different_sizes_are_compacted_together() -> None:
    log = a_log(**COMPACT)
    for number, size in enumerate([300_000, 600_000, 1, 200_000, 200_000, 300_000]):
        put_pairs(log, (b"%d" % (number % 4), bytes(size)))
    compact(rolled(log))
    assert [offset for offset, _, _ in kept(log)] == [2, 3, 4, 5]


def test_reads_planned_before_a_round_still_succeed_after_it() -> None:
    log = a_log(**COMPACT)
    put_pairs(log, (b"a", b"1"), (b"a", b"2"))
    rolled(log)
    piece = log.read(Offset(0), 1_000, end_offset=Offset(2), min_one_message=True)
    before = piece.file.read(piece.position, piece.length)
    compact(log)
    assert piece.file.read(piece.position, piece.length) == before


def test_appends_continue_during_a_round() -> None:
    log = a_log(**COMPACT)
    put_pairs(log, (b"a", b"1"), (b"a", b"2"))
    rolled(log)
    for _ in clean(cleanable(log, 0, log.log_end_offset, at()), OffsetMap(), at()):
        put_pairs(log, (b"n", b"new"))
    assert kept(log)[0] == (1, b"a", b"2")
    assert all(key == b"n" for _, key, _ in kept(log)[1:])


def test_a_compacted_log_is_the_same_after_a_crash() -> None:
    disk = MemoryDisk()
    log = a_log(disk, segment_bytes=300, **COMPACT)
    for number in range(20):
        put_pairs(log, (b"%d" % (number % 4), b"x" * 30), ms=number)
    compact(log)
    before, indexes = read_all(log), [s.index.entries for s in log.segments]
    again, _ = opened(disk, segment_bytes=300, **COMPACT)
    assert read_all(again) == before
    assert [s.index.entries for s in again.segments][:-1] == indexes[:-1]


some_writes = st.lists(
    st.tuples(
        st.lists(st.tuples(st.integers(0, 5), st.none() | st.integers(0, 99)), min_size=1, max_size=4),
        st.sampled_from([Codec.NONE, Codec.GZIP]),
        st.sampled_from(["", "roll", "compact"]),
    ),
    min_size=1,
    max_size=25,
)


@pytest.mark.integration
@settings(max_examples=80, deadline=None)
@given(some_writes, st.sampled_from([300, 1 << 30]), st.sampled_from([0, 40, 1 << 40]))
def test_compaction_keeps_the_latest_values_regardless_of_when_it_runs(
    writes: list[tuple[list[tuple[int, int | None]], Codec, str]], segment_bytes: int, retention_ms: int
) -> None:
    """A reader of the whole log gets the same table as without compaction."""
    log = a_log(segment_bytes=segment_bytes, delete_retention_ms=retention_ms, **COMPACT)
    everything: list[tuple[int, bytes, bytes | None]] = []
    cleaned = 0
    for ms, (pairs, codec, then) in enumerate(writes):
        start = log.log_end_offset
        content = [(b"k%d" % key, None if value is None else b"%d" % value) for key, value in pairs]
        put_pairs(log, *content, ms=ms, compression=codec)
        everything += [(start + i, key, value) for i, (key, value) in enumerate(content)]
        if then:
            log.roll(at(ms))
        if then == "compact":
            cleaned = compact(log, since=cleaned, ms=ms).end_offset
        found = contents(log)
        assert table((r.key or b"", r.value) for r in found) == table((k, v) for _, k, v in everything)
        offsets = [record.offset for record in found]
        assert offsets == sorted(offsets)
        assert {(r.offset, r.key, r.value) for r in found} <= set(everything)
        dirty = [entry for entry in everything if entry[0] >= cleaned]
        assert [(r.offset, r.key, r.value) for r in found if r.offset >= cleaned] == dirty


def table(pairs: Any) -> Mapping[bytes, bytes]:
    """Return the last value of each key, as a reader of the whole log gets it."""
    result: dict[bytes, bytes] = {}
    for key, value in pairs:
        if value is None:
            result.pop(key, None)
        else:
            result[key] = value
    return result


def test_grouping_many_small_segments_takes_linear_time() -> None:
    def cost_of(count: int) -> int:
        log = a_log(**COMPACT)
        for _ in range(count):
            put_pairs(log, (b"a", b"1"))
            rolled(log)
        assert [len(group) for group in group_segments(log, count, count)] == [count]
        return count_lines(lambda: group_segments(log, count, count))

    assert cost_of(80) < 5 * cost_of(20)
