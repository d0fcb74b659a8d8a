"""Checks the epoch, sequence and transaction of a producer's next batch (`ProducerAppendInfo`).

Client batches are fully checked, coordinator batches only have their epoch checked, and replicated batches
aren't checked at all.
"""

from typing import Final, NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import NO_PRODUCER_EPOCH, TRANSACTIONAL_FLAG, BatchHeader
from ottla.protocol.records.control import EndTransactionMarker
from ottla.protocol.transaction_version import TV_0, TV_2, TV_UNKNOWN
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.log.producers.entry import NO_OFFSET, BatchMetadata, ProducerEntry

_EPOCH_MAX: Final = 0x7FFF
_SEQUENCE_MAX: Final = 0x7FFFFFFF
_new: Final = tuple.__new__  # twice as fast as calling a named tuple's constructor


class CompletedTransaction(NamedTuple):
    """A transaction that started at `first_offset` and has been ended by a marker."""

    producer_id: int
    first_offset: int
    last_offset: int
    aborted: bool


def entry_after_batch(
    entry: ProducerEntry, header: BatchHeader, offset: int, origin: Origin, partition: TopicPartition
) -> ProducerEntry:
    """Return the producer's new entry after a data batch at `offset`. Raises AppendRefused."""
    _check_epoch(entry, header.producer_epoch, offset, TV_UNKNOWN, origin, partition)
    if origin is Origin.CLIENT:
        _check_sequence(entry, header, offset, partition)

    start = entry.transaction_start
    if header.attributes & TRANSACTIONAL_FLAG:
        start = offset if start == NO_OFFSET else start
    elif start != NO_OFFSET:
        raise AppendRefused(
            ErrorCode.INVALID_TXN_STATE,
            f"Expected transactional write from producer {entry.producer_id} at offset "
            f"(offset={offset}, segment=[-1:-1]) in partition {partition}",
        )

    delta = header.last_offset_delta
    batch = _new(BatchMetadata, (header.last_sequence, offset + delta, delta, header.max_timestamp))
    return entry.with_batch(header.producer_epoch, batch, start)


def after_marker(
    entry: ProducerEntry,
    header: BatchHeader,
    marker: EndTransactionMarker,
    offset: int,
    origin: Origin,
    transaction_version: int,
    partition: TopicPartition,
) -> tuple[ProducerEntry, CompletedTransaction | None]:
    """Return the entry after a marker at `offset`, and the transaction that it ends, if any."""
    # Followers don't know the transaction version, but the weaker rule is enough because the leader has
    # already checked the marker.
    version = TV_0 if transaction_version == TV_UNKNOWN else transaction_version
    _check_epoch(entry, header.producer_epoch, offset, version, origin, partition)
    if entry.coordinator_epoch > marker.coordinator_epoch and origin is not Origin.REPLICATION:
        raise AppendRefused(
            ErrorCode.TRANSACTION_COORDINATOR_FENCED,
            f"Invalid coordinator epoch for producerId {entry.producer_id} at offset {offset} in partition "
            f"{partition}: {marker.coordinator_epoch} (zombie), {entry.coordinator_epoch} (current)",
        )

    completed = None
    if entry.transaction_start != NO_OFFSET:
        is_aborted = not marker.committed
        completed = _new(
            CompletedTransaction, (entry.producer_id, entry.transaction_start, offset, is_aborted)
        )

    ended = entry.with_marker(header.producer_epoch, marker.coordinator_epoch, header.max_timestamp)
    return ended, completed


def _check_epoch(
    entry: ProducerEntry, epoch: int, offset: int, version: int, origin: Origin, partition: TopicPartition
) -> None:
    bumped = version >= TV_2
    if epoch > entry.epoch or (epoch == entry.epoch and not bumped) or origin is Origin.REPLICATION:
        return

    # A duplicate marker is harmless (KAFKA-19999).
    if bumped and epoch == entry.epoch and (entry.transaction_start == NO_OFFSET or epoch == _EPOCH_MAX):
        return

    raise AppendRefused(
        ErrorCode.INVALID_PRODUCER_EPOCH,
        f"Epoch of producer {entry.producer_id} at offset {offset} in {partition} is {epoch}, which is "
        f"{'<=' if bumped else '<'} the last seen epoch {entry.epoch} (TV{version})",
    )


def _check_sequence(
    entry: ProducerEntry, header: BatchHeader, offset: int, partition: TopicPartition
) -> None:
    first = header.base_sequence
    if entry.epoch == NO_PRODUCER_EPOCH:
        # The producer is unknown, perhaps because its records were deleted, so any sequence is valid.
        return

    if header.producer_epoch != entry.epoch:
        if first != 0:
            raise AppendRefused(
                ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
                f"Invalid sequence number for new epoch of producer {entry.producer_id} at offset {offset} "
                f"in partition {partition}: {header.producer_epoch} (request epoch), {first} (seq. number), "
                f"{entry.epoch} (current producer epoch)",
            )
        return

    last = entry.last_sequence
    if first != last + 1 and not (first == 0 and last == _SEQUENCE_MAX):
        raise AppendRefused(
            ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
            f"Out of order sequence number for producer {entry.producer_id} at offset {offset} in partition "
            f"{partition}: {first} (incoming seq. number), {last} (current end sequence number)",
        )
