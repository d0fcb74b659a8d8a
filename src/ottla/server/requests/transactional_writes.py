"""Verifies that a partition is part of a transaction before records are appended (KIP-890).

Without this check, a delayed request could start a transaction that never ends.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import TypeVar

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.protocol.records.batch import BatchHeader
from ottla.server.core.log.producers.entry import NO_OFFSET, ProducerEntry
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.requests.context import RequestContext
from ottla.server.runtime.partitions.partition import Partition

Response = TypeVar("Response")
PartitionErrors = Mapping[TopicPartition, ErrorCode]


def write_when_verified(
    transactional_id: str,
    producer: ProducerIdAndEpoch,
    partitions: Sequence[Partition],
    write: Callable[[PartitionErrors], Response | Deferred[Response]],
    keep_request: Callable[[], None],
    context: RequestContext,
    *,
    add: bool,
) -> Response | Deferred[Response]:
    """Call `write` once the producer's transaction is known to include `partitions`.

    `write` is passed the partitions that it must reject, along with their errors. If the call has to be
    deferred, `keep_request` is called first, because the receive buffer will be reused in the meantime.

    If `add` is true, the coordinator adds the partitions to the transaction. Otherwise, it only checks them,
    and `transaction.partition.verification.enable` can turn that check off. Partitions that already contain
    records from the transaction don't need a check, but their batches still mustn't overtake earlier batches
    that are being verified.
    """
    verifier = context.broker.transaction_verifier()
    unverified = {
        partition.topic_partition: (partition, entry)
        for partition in partitions
        if not _is_open(entry := partition.log.producer(producer.id), producer)
    }

    if not add and not context.broker.settings.transaction_partition_verification_enable:
        return write({})
    if not unverified and not verifier.is_verifying(producer):
        return write({})

    verified = verifier.verify(transactional_id, producer, unverified, add=add)
    if verified.available is not None:  # the usual case if this broker is the coordinator
        return write(verified.available)
    keep_request()

    def on_verified(errors: PartitionErrors) -> Deferred[Response]:
        refused = dict(errors)
        if not add:
            # The transaction may have ended in the meantime. The log can't detect that, because older clients
            # use the same epoch for all their transactions.
            for topic_partition, (partition, before) in unverified.items():
                after = partition.log.producer(producer.id)
                if after != before and not _is_open(after, producer):
                    refused[topic_partition] = ErrorCode.INVALID_TXN_STATE

        response = write(refused)
        return response if isinstance(response, Deferred) else settled_deferred(response)

    return verified.and_then(on_verified)


def is_in_transaction(
    transactional_id: str | None, producer: ProducerIdAndEpoch, partition: Partition, context: RequestContext
) -> bool:
    """Return whether the producer's batch can be appended immediately, without verification."""
    verifier = context.broker.transaction_verifier()
    entry = partition.log.producer(producer.id)
    if transactional_id is None or entry is None or verifier.is_verifying(producer):
        return False
    return _is_open(entry, producer) or verifier.has_added(
        transactional_id, producer, partition.topic_partition
    )


def overtakes_first_batch(
    header: BatchHeader, partition: Partition, context: RequestContext, *, starts_at_zero: bool
) -> bool:
    """Return whether this batch would overtake the first batch from a producer that is new to the log.

    Call this function even for batches that are being rejected temporarily, because it records the producer's
    first attempt. Set `starts_at_zero` for producers that get a new epoch for each transaction. Other
    producers continue their sequence numbers, even if the log no longer has their state.
    """
    is_known = partition.log.producer(header.producer_id) is not None
    if is_known or not header.is_transactional or header.base_sequence < 0:
        return False

    first = 0 if starts_at_zero else partition.log.record_first_attempt(header, context.now)
    return header.base_sequence > first


def _is_open(entry: ProducerEntry | None, producer: ProducerIdAndEpoch) -> bool:
    """Return whether the log contains records from the producer's current transaction."""
    return entry is not None and entry.transaction_start != NO_OFFSET and entry.epoch == producer.epoch
