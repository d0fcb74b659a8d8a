"""Tracks a log's producers and their open transactions (`ProducerStateManager`, without its files).

This state lets the leader recognize retried batches, and decide how far `read_committed` consumers may read.
Followers and recovery build it from the same batches, because a retry can arrive after a failover.

Invariants:

- Changes are staged, and applied only after the write succeeds. Otherwise, the retry of a failed write would
  be acknowledged as a duplicate.
- A transaction holds back consumers until the high watermark passes its marker, not just until the marker is
  written.
- Producers expire by the broker's clock, and never during a transaction. Only the periodic check removes
  them, so a retry that has waited out a long outage is still recognized.
- A new producer's later batch can't overtake an earlier one that was rejected with a temporary error.

For example, a new producer has sequences 0 and 1 in flight, as Java's client and librdkafka allow. Batch 0 is
rejected because the disk is full, and space is freed before batch 1 arrives. We remember the first attempt
and reject batch 1 too, so the producer resends both in order.

Remembering only successful appends wouldn't work, because a log accepts any sequence number from an unknown
producer. Batch 1 would be written, and every retry of batch 0 would then fail as out of order.
"""

from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import CONTROL_FLAG, NO_TIMESTAMP, TRANSACTIONAL_FLAG, BatchHeader
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.control import end_transaction
from ottla.protocol.transaction_version import TV_UNKNOWN
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.log.producers.entry import NO_OFFSET, BatchMetadata, ProducerEntry
from ottla.server.core.log.producers.rules import CompletedTransaction, after_marker, entry_after_batch
from ottla.server.core.log.producers.snapshots import SnapshotContent
from ottla.server.core.log.producers.unreplicated_transactions import UnreplicatedTransactions

PRODUCER_EXPIRATION_MS: Final = 24 * 60 * 60 * 1000
"""Kafka's default for `producer.id.expiration.ms`."""
PRODUCERS_PER_STEP: Final = 1000


class PendingProducerUpdates:
    """The producer state changes from one append, which are only applied once the write succeeds."""

    __slots__ = ("completed", "entries", "started")

    def __init__(self) -> None:
        self.entries: dict[int, ProducerEntry] = {}
        self.started: dict[int, int] = {}
        self.completed: list[CompletedTransaction] = []


class _Attempt(NamedTuple):
    """A batch that a producer has sent, whether or not it was appended."""

    epoch: int
    sequence: int
    sent_at_ms: int


class ProducerState:
    """Tracks producers by id, and their transactions by first offset.

    A transaction is *ongoing* until its marker is written. It is then *unreplicated* until the high watermark
    passes the marker, at which point `read_committed` consumers can read past it.
    """

    def __init__(self, partition: TopicPartition, high_watermark: int = 0) -> None:
        self.partition = partition
        self.producers: dict[int, ProducerEntry] = {}
        self.snapshot = SnapshotContent()
        """The encoded form of `producers`. The two are always updated together."""
        self.ongoing: dict[int, int] = {}
        """Maps each open transaction's first offset to its producer id, in ascending offset order."""
        self.unreplicated = UnreplicatedTransactions(high_watermark)
        self._first_attempts: dict[int, _Attempt] = {}

    def record_first_attempt(self, header: BatchHeader, now_ms: int) -> int:
        """Record an unknown producer's batch, and return the lowest sequence seen in its epoch.

        If the first batch is rejected, the log must reject the later ones too. Otherwise, every retry of the
        first batch would be out of order.
        """
        attempt = _Attempt(header.producer_epoch, header.base_sequence, now_ms)
        first = self._first_attempts.get(header.producer_id)
        if first is None or (attempt.epoch, -attempt.sequence) > (first.epoch, -first.sequence):
            first = self._first_attempts[header.producer_id] = attempt
        return first.sequence if first.epoch == attempt.epoch else attempt.sequence

    def find_duplicate(self, header: BatchHeader) -> BatchMetadata | None:
        entry = self.producers.get(header.producer_id)
        if entry is None or header.base_sequence == entry.last_sequence + 1:
            # The usual case: the producer is unknown, or this is its next sequence.
            return None
        return entry.find_batch(header.producer_epoch, header.base_sequence, header.last_sequence)

    def stage(
        self,
        staged: PendingProducerUpdates,
        buffer: Buffer,
        position: int,
        header: BatchHeader,
        offset: int,
        origin: Origin,
        transaction_version: int = TV_UNKNOWN,
    ) -> None:
        """Check a producer's batch at `offset`, and add its changes to `staged`. Raises AppendRefused."""
        producer_id = header.producer_id
        assert producer_id >= 0, "only batches with a producer id change the state of producers"
        # Look at staged entries first: one append can contain several batches from the same producer.
        entry = staged.entries.get(producer_id) or self.producers.get(producer_id)
        before = entry or ProducerEntry(producer_id)

        if header.attributes & TRANSACTIONAL_FLAG and origin is not Origin.REPLICATION:
            self._reject_old_epoch(entry, header)

        if header.attributes & CONTROL_FLAG:
            marker = end_transaction(buffer, position, header)
            if marker is None:
                staged.entries[producer_id] = before
                return
            after, completed = after_marker(
                before, header, marker, offset, origin, transaction_version, self.partition
            )
            if completed is not None:
                staged.completed.append(completed)
        else:
            if entry is None and origin is Origin.CLIENT:
                self._reject_overtaking(header)
            after = entry_after_batch(before, header, offset, origin, self.partition)
            if before.transaction_start != after.transaction_start:
                staged.started[offset] = producer_id

        staged.entries[producer_id] = after

    def commit(self, staged: PendingProducerUpdates) -> None:
        """Apply `staged` after the write."""
        assert self.ongoing.keys().isdisjoint(staged.started), "each transaction starts at its own offset"
        self._update(staged.entries)
        self.ongoing.update(staged.started)

    def complete(self, completed: CompletedTransaction) -> None:
        """End a transaction after its marker and the transaction index are written."""
        assert completed.first_offset in self.ongoing, "a transaction that ends has begun"
        del self.ongoing[completed.first_offset]
        self.unreplicated.add(completed)

    def stable_offset_after(self, completed: CompletedTransaction) -> int:
        """Return the last stable offset after `completed` is replicated, for the transaction index."""
        # One append can contain transactions that start after this marker, and those transactions don't count
        # yet.
        end = completed.last_offset + 1
        oldest_other = next((start for start in self.ongoing if start != completed.first_offset), end)
        return min(oldest_other, end)

    @property
    def first_unstable_offset(self) -> int | None:
        """The first offset of the oldest ongoing or unreplicated transaction, if there is one."""
        ongoing = next(iter(self.ongoing)) if self.ongoing else None
        if not self.unreplicated.transactions:
            return ongoing

        unreplicated = self.unreplicated.transactions[0].first_offset
        return unreplicated if ongoing is None else min(ongoing, unreplicated)

    def load(self, entries: Iterable[ProducerEntry]) -> None:
        """Add entries from a snapshot, which may be loaded in several parts."""
        loaded = {entry.producer_id: entry for entry in entries}
        assert self.producers.keys().isdisjoint(loaded), "a snapshot has one entry for each producer"
        self._update(loaded)

        for entry in loaded.values():
            if entry.transaction_start != NO_OFFSET:
                self.ongoing[entry.transaction_start] = entry.producer_id
        self.ongoing = dict(sorted(self.ongoing.items()))

    def roll_back_to(self, earlier: "ProducerState") -> None:
        """Take over the producers and open transactions from `earlier`, which must not be used afterwards."""
        self.producers = earlier.producers
        self.snapshot = earlier.snapshot
        self.ongoing = earlier.ongoing
        self._first_attempts.clear()

    def adopt(self, entries: Iterable[ProducerEntry]) -> None:
        """Adopt the entries from another log with the same records, leaving open transactions alone."""
        for entry in entries:
            own = self.producers.get(entry.producer_id) or ProducerEntry(entry.producer_id)
            if own.differs_from(entry) and own.transaction_start == entry.transaction_start:
                self._update({entry.producer_id: entry})

    def clear(self) -> None:
        self.producers.clear()
        self.snapshot = SnapshotContent()
        self._first_attempts.clear()
        self.ongoing.clear()
        self.unreplicated.transactions.clear()
        assert self.first_unstable_offset is None, "without producers, no transaction holds back consumers"

    def remove_expired(self, now_ms: int, expiration_ms: int) -> Iterator[None]:
        """Remove producers that have been idle for `expiration_ms` and have no open transaction, in steps.

        Record timestamps are ignored, because clients can choose them freely. Instead, a producer's idle time
        is measured from the first call to this method after its last append.
        """
        self._first_attempts = {
            producer_id: attempt
            for producer_id, attempt in self._first_attempts.items()
            if producer_id not in self.producers and now_ms - attempt.sent_at_ms < expiration_ms
        }

        for count, entry in enumerate(list(self.producers.values()), 1):
            if self.producers.get(entry.producer_id) is entry:  # it may have changed between steps
                self._check_expiry(entry, now_ms, expiration_ms)
            if count % PRODUCERS_PER_STEP == 0:
                yield
        assert len(self.ongoing) <= len(self.producers), "producers with an open transaction don't expire"

    def _check_expiry(self, entry: ProducerEntry, now_ms: int, expiration_ms: int) -> None:
        # A time in the future comes from a clock that has since been corrected.
        if entry.idle_since_ms == NO_TIMESTAMP or entry.idle_since_ms > now_ms:
            self._update({entry.producer_id: entry._replace(idle_since_ms=now_ms)})
        elif entry.transaction_start == NO_OFFSET and now_ms - entry.idle_since_ms >= expiration_ms:
            del self.producers[entry.producer_id]
            self.snapshot.remove(entry.producer_id)

    def _update(self, entries: dict[int, ProducerEntry]) -> None:
        self.producers.update(entries)
        self.snapshot.update(entries)

    def _reject_overtaking(self, header: BatchHeader) -> None:
        """Reject an unknown producer's batch if the producer must first retry an earlier batch."""
        first = self._first_attempts.get(header.producer_id)
        if (
            first is not None
            and first.epoch == header.producer_epoch
            and first.sequence < header.base_sequence
        ):
            raise AppendRefused(
                ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
                f"Producer {header.producer_id} must retry sequence number {first.sequence} in partition "
                f"{self.partition} before {header.base_sequence}",
            )

    def _reject_old_epoch(self, entry: ProducerEntry | None, header: BatchHeader) -> None:
        """Reject a batch from a fenced producer."""
        if entry is not None and header.producer_epoch < entry.epoch:
            raise AppendRefused(
                ErrorCode.INVALID_PRODUCER_EPOCH,
                f"Epoch of producer {header.producer_id} is {header.producer_epoch}, which is smaller than "
                f"the last seen epoch {entry.epoch}",
            )
