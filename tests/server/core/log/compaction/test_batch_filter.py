"""Compaction rewrites a batch only when it must, and keeps its timestamps and its producer's state."""

import pytest

from ottla.protocol.records.batch import LOG_APPEND_TIME, BatchHeader, read_header
from ottla.protocol.records.batch_builder import build_batch, empty_batch
from ottla.protocol.records.compression import Codec
from ottla.protocol.records.control import build_end_transaction
from ottla.protocol.records.records import Record, find_spans, record_bytes, records
from ottla.protocol.records.work import WorkBudget
from ottla.server.core.log.compaction.batch_filter import BatchFilter, FilteredBatch
from ottla.server.core.log.compaction.cleaned_transactions import CleanedTransactions
from ottla.server.core.log.compaction.offset_map import OffsetMap
from ottla.server.core.log.config import FOREVER
from ottla.server.core.log.producers.entry import ProducerEntry
from tests.server.core.log.a_log import START_MS, run

NOW_MS = START_MS + 1_000
RETENTION_MS = 500
END_OFFSET = 100


def a_filter(
    *producers: ProducerEntry, retention_ms: int = RETENTION_MS, is_fully_replicated: bool = True
) -> BatchFilter:
    """Return a filter for which the key `old` has a later record."""
    offsets = OffsetMap()
    offsets.put(b"old", END_OFFSET - 1)
    offsets.advance_to(END_OFFSET - 1)
    return BatchFilter(
        offsets,
        CleanedTransactions(),
        {producer.producer_id: producer for producer in producers},
        end_offset=END_OFFSET,
        now_ms=NOW_MS,
        delete_retention_ms=retention_ms,
        is_fully_replicated=is_fully_replicated,
    )


def apply(batch_filter: BatchFilter, batch: bytearray) -> FilteredBatch | None:
    return run(batch_filter.apply(memoryview(batch), read_header(batch), WorkBudget()))[0]


def retained(batch_filter: BatchFilter, batch: bytearray) -> tuple[BatchHeader, bytes]:
    """Return the replacement of a batch that must not be removed."""
    result = apply(batch_filter, batch)
    assert result is not None
    header = read_header(result.data)
    assert result.records == header.record_count
    return header, bytes(result.data)


def a_marker(horizon: int | None = None, epoch: int = 0) -> bytearray:
    """Return a commit marker for producer 1 at offset 1."""
    marker = build_end_transaction(
        True, producer_id=1, producer_epoch=0, coordinator_epoch=0, timestamp=START_MS
    )
    return build_batch(
        [record._replace(offset=1) for record in records(marker, 0, read_header(marker))],
        base_offset=1,
        producer_id=1,
        producer_epoch=epoch,
        transactional=True,
        control=True,
        delete_horizon=horizon,
    )


def a_transaction(key: bytes) -> bytearray:
    """Return a transactional batch from producer 1 at offset 0."""
    content = [Record(0, START_MS, key, b"x")]
    return build_batch(content, producer_id=1, producer_epoch=0, base_sequence=0, transactional=True)


def test_a_batch_without_obsolete_records_or_tombstones_is_not_compressed_again() -> None:
    content = [Record(0, START_MS, b"a", b""), Record(1, START_MS, b"b", b"abc" * 1_000)]
    batch = build_batch(content, compression=Codec.GZIP, level=1)

    assert retained(a_filter(), batch)[1] == batch


@pytest.mark.parametrize("value", [b"x", None], ids=["value", "tombstone"])
def test_a_rewritten_batch_has_the_timestamps_of_its_remaining_records(value: bytes | None) -> None:
    remaining = [Record(0, START_MS, b"a", value), Record(1, START_MS + 5, b"b", b"x")]

    header, data = retained(a_filter(), build_batch([*remaining, Record(2, START_MS + 9, b"old", b"x")]))

    assert header.max_timestamp == START_MS + 5
    assert list(records(data, 0, header)) == remaining


def test_a_rewritten_batch_keeps_its_log_append_time() -> None:
    content = [Record(0, 7, b"old", b"x"), Record(1, 8, b"a", b"x")]
    batch = build_batch(content, timestamp_type=LOG_APPEND_TIME, log_append_time=START_MS)

    assert retained(a_filter(), batch)[0].max_timestamp == START_MS


def test_a_delete_horizon_gives_each_record_the_log_append_time_of_its_batch() -> None:
    content = [Record(0, 7, b"a", None), Record(1, 8, b"b", b"x")]
    batch = build_batch(content, timestamp_type=LOG_APPEND_TIME, log_append_time=START_MS)

    header, data = retained(a_filter(), batch)

    spans = find_spans(record_bytes(data, 0, header), header.record_count)
    assert [header.base_timestamp + span.timestamp_delta for span in spans] == [START_MS, START_MS]


def test_the_largest_timestamp_is_a_valid_delete_horizon() -> None:
    batch = build_batch([Record(0, START_MS, b"a", None)])

    assert retained(a_filter(retention_ms=FOREVER - NOW_MS), batch)[0].delete_horizon == FOREVER


def test_a_batch_gets_no_delete_horizon_if_any_of_its_timestamps_would_overflow() -> None:
    batch = build_batch([Record(0, START_MS, b"a", None), Record(1, -5, b"b", b"x")])

    assert retained(a_filter(retention_ms=FOREVER - NOW_MS), batch)[1] == batch


@pytest.mark.parametrize(
    "batch",
    [a_marker(NOW_MS), build_batch([Record(0, START_MS, b"a", None)], delete_horizon=NOW_MS)],
    ids=["marker", "tombstone"],
)
def test_nothing_expires_while_a_replica_is_out_of_sync(batch: bytearray) -> None:
    assert apply(a_filter(), batch) is None
    assert retained(a_filter(is_fully_replicated=False), batch)[1] == batch


@pytest.mark.parametrize("horizon", [None, NOW_MS], ids=["new", "expired on the leader"])
def test_a_marker_is_unchanged_while_its_transaction_has_records(horizon: int | None) -> None:
    batch_filter = a_filter()
    retained(batch_filter, a_transaction(b"a"))

    assert retained(batch_filter, a_marker(horizon))[1] == a_marker(horizon)


def test_an_expired_marker_keeps_its_header_if_it_is_the_only_trace_of_the_producer_epoch() -> None:
    producer = ProducerEntry(1, epoch=1)

    header, data = retained(a_filter(producer), a_marker(NOW_MS, epoch=1))

    assert (header.record_count, header.producer_epoch) == (0, 1)
    assert retained(a_filter(producer), empty_batch(header))[1] == data
    assert apply(a_filter(producer), a_marker(NOW_MS, epoch=0)) is None


def test_an_obsolete_batch_is_removed_if_its_producer_is_known_only_from_a_marker() -> None:
    assert apply(a_filter(ProducerEntry(1, epoch=0)), a_transaction(b"old")) is None


@pytest.mark.parametrize(
    ("codec", "size", "is_offloaded"),
    [(Codec.GZIP, 2_000_000, True), (Codec.GZIP, 20_000, False), (Codec.NONE, 2_000_000, False)],
)
def test_only_a_large_compressed_batch_is_filtered_by_a_worker(
    codec: Codec, size: int, is_offloaded: bool
) -> None:
    batch = build_batch([Record(0, START_MS, b"a", bytes(size))], compression=codec)

    _, jobs = run(a_filter().apply(memoryview(batch), read_header(batch), WorkBudget()))

    assert bool(jobs) is is_offloaded
