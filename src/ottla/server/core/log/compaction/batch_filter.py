"""Decides which records in a batch survive compaction (`Cleaner`, `MemoryRecords.filterTo`).

Keeping each key's latest value isn't enough. Consumers and replicas that have read part of the log still need
the tombstones and transaction markers that follow, and producer state is rebuilt from batch headers.

Invariants:

- A tombstone that is its key's latest record stays until its delete horizon, `delete.retention.ms` after the
  first round that saw it. A marker's horizon is only set once its transaction's batches are gone.
- Neither tombstones nor markers expire while a replica is out of sync.
- An active producer's last batch keeps its header, which holds the sequence number, even if all its records
  are removed. So do the four before it, so that a replica that copies them later recognizes their retries.
  Those of a transaction needn't, because it has ended before it is compacted.

For example, key A has a value at offset 10 and a tombstone at 20. The first round removes the value and sets
the horizon. A consumer that has already read the value must read the tombstone before the horizon to learn
about the deletion.

Expiring tombstones by time alone would make replicas diverge. A follower that goes offline at offset 15 and
returns after the horizon would never receive the tombstone. The follower would keep A forever, and would
serve A if it became the leader.
"""

from collections.abc import Mapping
from enum import Enum, auto
from functools import partial
from typing import NamedTuple

from ottla.protocol.records.batch import DELETE_HORIZON_FLAG, LOG_APPEND_TIME, BatchHeader
from ottla.protocol.records.batch_builder import assemble, empty_batch
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.compression import codec_of, compress
from ottla.protocol.records.control import end_transaction
from ottla.protocol.records.record_encoding import with_timestamp_delta
from ottla.protocol.records.record_spans import RecordSpan
from ottla.protocol.records.records import find_spans, iter_span_chunks, record_bytes
from ottla.protocol.records.work import WithJobs, WorkBudget, run_or_offload
from ottla.server.core.log.compaction.cleaned_transactions import CleanedTransactions
from ottla.server.core.log.compaction.offset_map import OffsetMap
from ottla.server.core.log.config import FOREVER
from ottla.server.core.log.producers.entry import ProducerEntry

_DEFAULT_LEVEL_BYTES_PER_STEP = 32
"""How many bytes of records can be recompressed in one step, at the codec's default level."""


class FilteredBatch(NamedTuple):
    """The bytes that replace a batch, and the number of records in them."""

    data: Buffer
    records: int


class _BatchRetention(Enum):
    """What happens to a batch that loses all its records."""

    DELETE = auto()
    RETAIN_EMPTY = auto()


class BatchFilter:
    """Applies the retention rules for one compaction round.

    A record is retained unless there is a later record with the same key. A tombstone is retained until its
    batch's delete horizon, which is set by the first round that reads the batch (KIP-534). An active
    producer's last batches are always retained, even if they are left empty, to preserve their
    sequence numbers. The round's final batch is also retained, to preserve its last offset.

    Tombstones and markers are kept past their horizon while any replica is out of sync, because that replica
    may still hold the deleted or aborted records and would otherwise keep them forever.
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
        is_fully_replicated: bool,
    ) -> None:
        self._is_fully_replicated = is_fully_replicated
        self._offsets = offsets
        self._transactions = transactions
        self._producers = producers
        self._end_offset = end_offset
        self._now_ms = now_ms
        self._delete_retention_ms = delete_retention_ms
        self.invalid_records = 0
        """The number of records that compaction removed because they have no key."""

    def apply(
        self, batch: memoryview, header: BatchHeader, allowance: WorkBudget
    ) -> WithJobs[FilteredBatch | None]:
        """Return the batch's replacement, or None if the batch should be removed."""
        if header.is_control:
            # Call `can_discard_marker` even if the marker hasn't expired, because the call also records that
            # the transaction ended.
            decided = self._transactions.can_discard_marker(header, end_transaction(batch, 0, header))
            discard = decided and self._has_expired(header)
        else:
            decided = discard = self._transactions.can_discard_data(header)

        if discard:
            return self._without_records(header)
        if header.is_control or header.record_count == 0:
            return self._retain_marker(batch, header, starts_horizon=decided)
        return (yield from run_or_offload(allowance, partial(self._filter_records, batch, header)))

    def _has_expired(self, header: BatchHeader) -> bool:
        """Return whether the batch's tombstones or marker may now be removed."""
        horizon = header.delete_horizon
        return self._is_fully_replicated and horizon is not None and horizon <= self._now_ms

    def _filter_records(
        self, batch: memoryview, header: BatchHeader, allowance: WorkBudget
    ) -> FilteredBatch | None:
        data = record_bytes(batch, 0, header, allowance)
        if header.compression:
            allowance.spend(len(data) // _DEFAULT_LEVEL_BYTES_PER_STEP)

        kept = self._retained_records(data, header)
        if not kept:
            return self._without_records(header)

        needs_horizon = header.delete_horizon is None and any(span.value_size < 0 for span in kept)
        if needs_horizon and (with_horizon := self._with_horizon(data, header, kept)):
            return with_horizon
        if len(kept) == header.record_count:
            return FilteredBatch(batch, len(kept))

        # The retained records are copied unchanged, because their offsets and timestamps are relative to the
        # batch header.
        newest = max(span.timestamp_delta for span in kept)
        return _with_records(header, newest, [data[span.start : span.end] for span in kept])

    def _without_records(self, header: BatchHeader) -> FilteredBatch | None:
        return (
            FilteredBatch(empty_batch(header), 0)
            if self._batch_retention(header) is _BatchRetention.RETAIN_EMPTY
            else None
        )

    def _retain_marker(
        self, batch: memoryview, header: BatchHeader, *, starts_horizon: bool
    ) -> FilteredBatch | None:
        """Keep a marker, and set the time after which it can be removed."""
        if header.record_count == 0:
            return self._without_records(header)
        if starts_horizon and header.delete_horizon is None:
            data = record_bytes(batch, 0, header)
            if with_horizon := self._with_horizon(data, header, list(find_spans(data, header.record_count))):
                return with_horizon
        return FilteredBatch(batch, header.record_count)

    def _batch_retention(self, header: BatchHeader) -> _BatchRetention:
        if header.last_offset + 1 == self._end_offset:
            return _BatchRetention.RETAIN_EMPTY
        producer = self._producers.get(header.producer_id) if header.has_producer else None

        if producer is None:
            return _BatchRetention.DELETE
        if producer.batches:
            recent = producer.batches[-1:] if header.is_transactional else producer.batches
            is_recent = any(batch.last_offset == header.last_offset for batch in recent)
        else:
            is_recent = header.is_control and header.producer_epoch == producer.epoch
        return _BatchRetention.RETAIN_EMPTY if is_recent else _BatchRetention.DELETE

    def _retained_records(self, data: bytes, header: BatchHeader) -> list[RecordSpan]:
        """Return the records to keep."""
        assert self._offsets.latest_offset < self._end_offset, "only cleanable records are removed"
        keeps_tombstones = not self._has_expired(header)

        retained = []
        for record_spans in iter_span_chunks(data, header.record_count):
            kept, keyless = self._offsets.without_obsolete(
                data, record_spans, header.base_offset, keeps_tombstones=keeps_tombstones
            )
            retained += kept
            self.invalid_records += keyless
        return retained

    def _with_horizon(self, data: bytes, header: BatchHeader, kept: list[RecordSpan]) -> FilteredBatch | None:
        """Return the batch with a delete horizon, or None if a timestamp would overflow 64 bits.

        The horizon replaces the base timestamp, so every record's timestamp delta must be recomputed. A batch
        without a horizon keeps its tombstones, which is the intent of
        `delete.retention.ms=9223372036854775807`.
        """
        horizon = self._now_ms + self._delete_retention_ms
        if header.timestamp_type == LOG_APPEND_TIME:
            deltas = [header.max_timestamp - horizon] * len(kept)
        else:
            deltas = [header.base_timestamp + span.timestamp_delta - horizon for span in kept]
        if max(horizon, -min(deltas)) > FOREVER:
            return None

        return _with_records(
            header._replace(attributes=header.attributes | DELETE_HORIZON_FLAG, base_timestamp=horizon),
            max(deltas),
            [with_timestamp_delta(data, span, delta) for span, delta in zip(kept, deltas, strict=True)],
        )


def _with_records(header: BatchHeader, timestamp_delta_max: int, encoded: list[bytes]) -> FilteredBatch:
    """Build a batch from `header` and the already `encoded` records."""
    if header.timestamp_type != LOG_APPEND_TIME:
        header = header._replace(max_timestamp=header.base_timestamp + timestamp_delta_max)
    section = compress(codec_of(header.attributes), b"".join(encoded))
    return FilteredBatch(assemble(header._replace(record_count=len(encoded)), section), len(encoded))
