"""Decides which records of a batch compaction retains (`Cleaner`, `MemoryRecords.filterTo`)."""

from collections.abc import Mapping
from enum import Enum, auto
from typing import NamedTuple

from ottla.protocol.ports import Buffer
from ottla.protocol.records.batch import LOG_APPEND_TIME, BatchHeader
from ottla.protocol.records.batch_builder import assemble, build_batch, empty_batch
from ottla.protocol.records.compression import codec_of, compress
from ottla.protocol.records.control import end_transaction
from ottla.protocol.records.records import RecordSpan, record_bytes, records, spans
from ottla.server.core.log.cleaned_transactions import CleanedTransactions
from ottla.server.core.log.offset_map import OffsetMap
from ottla.server.core.log.producer_entry import NO_OFFSET, ProducerEntry


class FilteredBatch(NamedTuple):
    """The bytes that replace a batch, and their number of records."""

    data: Buffer
    records: int


class _BatchRetention(Enum):
    """What happens to a batch that loses all its records."""

    DELETE = auto()
    RETAIN_EMPTY = auto()


class BatchFilter:
    """The rules of one round of compaction.

    A record is retained if its key has no later record. A tombstone is retained until the delete horizon of
    its batch, which the first round that reads the tombstone sets (KIP-534). The last batch of an active
    producer is always retained, without records if necessary, to preserve the producer's last sequence. So is
    the last batch of the round, to preserve its last offset.
    """

    def __init__(
        self,
        offsets: OffsetMap,
        transactions: CleanedTransactions,
        producers: Mapping[int, ProducerEntry],
        *,
        end_offset: int,
        now_ms: int,
        delete_retention_ms: int,
    ) -> None:
        self._offsets, self._transactions, self._producers = offsets, transactions, producers
        self._end_offset, self._now_ms = end_offset, now_ms
        self._delete_retention_ms = delete_retention_ms
        self.invalid_records = 0
        """Number of records without a key. Compaction removes them."""

    def apply(self, buffer: Buffer, position: int, header: BatchHeader) -> FilteredBatch | None:
        """Return what replaces the batch at `position`, or None to remove it."""
        if header.is_control:
            decided = self._transactions.can_discard_marker(header, end_transaction(buffer, position, header))
            horizon = header.delete_horizon
            discard = decided and horizon is not None and horizon <= self._now_ms
        else:
            decided = discard = self._transactions.can_discard_data(header)
        if discard:
            return self._without_records(header)
        if header.is_control or header.record_count == 0:
            return self._marker(buffer, position, header, starts_horizon=decided)
        data = record_bytes(buffer, position, header)
        kept = self._retained_records(data, header)
        if not kept:
            return self._without_records(header)
        if header.delete_horizon is None and any(span.value_size < 0 for span in kept):
            return self._with_horizon(buffer, position, header, kept)
        if len(kept) == header.record_count:
            return FilteredBatch(memoryview(buffer)[position : position + header.size], len(kept))
        return self._with_records(data, header, kept)

    def _without_records(self, header: BatchHeader) -> FilteredBatch | None:
        return (
            FilteredBatch(empty_batch(header), 0)
            if self._batch_retention(header) is _BatchRetention.RETAIN_EMPTY
            else None
        )

    def _marker(
        self, buffer: Buffer, position: int, header: BatchHeader, *, starts_horizon: bool
    ) -> FilteredBatch | None:
        """Keep a marker, and set the time after which it can be removed."""
        if header.record_count == 0:
            return self._without_records(header)
        if starts_horizon and header.delete_horizon is None:
            return self._with_horizon(buffer, position, header, None)
        return FilteredBatch(memoryview(buffer)[position : position + header.size], header.record_count)

    def _batch_retention(self, header: BatchHeader) -> _BatchRetention:
        if header.last_offset + 1 == self._end_offset:
            return _BatchRetention.RETAIN_EMPTY
        producer = self._producers.get(header.producer_id) if header.has_producer else None
        if producer is None:
            return _BatchRetention.DELETE
        if producer.last_data_offset != NO_OFFSET:
            is_last = header.last_offset == producer.last_data_offset
        else:
            is_last = header.is_control and header.producer_epoch == producer.epoch
        return _BatchRetention.RETAIN_EMPTY if is_last else _BatchRetention.DELETE

    def _retained_records(self, data: bytes, header: BatchHeader) -> list[RecordSpan]:
        """Return the records to keep."""
        horizon, base = header.delete_horizon, header.base_offset
        keeps_tombstones = horizon is None or self._now_ms < horizon
        return [
            span
            for span in spans(data, header.record_count)
            if self._is_retained(data, span, base + span.offset_delta, keeps_tombstones)
        ]

    def _is_retained(self, data: bytes, span: RecordSpan, offset: int, keeps_tombstones: bool) -> bool:
        if offset > self._offsets.latest_offset:
            return True
        assert offset < self._end_offset, "records that are not cleanable are never removed"
        if span.key_size < 0:
            self.invalid_records += 1
            return False
        key = data[span.key : span.key + span.key_size]
        return offset >= self._offsets.get(key) and (span.value_size >= 0 or keeps_tombstones)

    def _with_records(self, data: bytes, header: BatchHeader, kept: list[RecordSpan]) -> FilteredBatch:
        """Return the batch with some of its records.

        Their bytes stay, because offsets and times are relative.
        """
        newest = header.base_timestamp + max(span.timestamp_delta for span in kept)
        appended_by_log = header.timestamp_type == LOG_APPEND_TIME
        rewritten = header._replace(
            max_timestamp=header.max_timestamp if appended_by_log else newest, record_count=len(kept)
        )
        section = b"".join([data[span.start : span.end] for span in kept])
        return FilteredBatch(assemble(rewritten, compress(codec_of(header.attributes), section)), len(kept))

    def _with_horizon(
        self, buffer: Buffer, position: int, header: BatchHeader, kept: list[RecordSpan] | None
    ) -> FilteredBatch:
        """Return the batch with a delete horizon.

        It replaces the base timestamp, so all records are rewritten.
        """
        offsets = None if kept is None else {header.base_offset + span.offset_delta for span in kept}
        every = records(buffer, position, header)
        content = [record for record in every if offsets is None or record.offset in offsets]
        batch = build_batch(
            content,
            base_offset=header.base_offset,
            leader_epoch=header.leader_epoch,
            compression=codec_of(header.attributes),
            timestamp_type=header.timestamp_type,
            log_append_time=header.max_timestamp,
            producer_id=header.producer_id,
            producer_epoch=header.producer_epoch,
            base_sequence=header.base_sequence,
            transactional=header.is_transactional,
            control=header.is_control,
            delete_horizon=self._now_ms + self._delete_retention_ms,
            last_offset=header.last_offset,
        )
        return FilteredBatch(batch, len(content))
