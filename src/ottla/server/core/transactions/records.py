"""Encodes and decodes the records in `__transaction_state`."""

from itertools import groupby
from typing import Final, NamedTuple

from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.protocol.wire.coordinator_records import (
    decode_coordinator_key,
    decode_coordinator_value,
    encode_coordinator_key,
    encode_coordinator_value,
)
from ottla.protocol.wire.messages.transaction_log_key import TransactionLogKey
from ottla.protocol.wire.messages.transaction_log_value import PartitionsSchema, TransactionLogValue
from ottla.protocol.wire.primitives import ProtocolError
from ottla.server.core.transactions.transaction_metadata import BY_ID, TransactionMetadata, TransactionStatus

_FAMILY: Final = "transaction"


class TransactionRecord(NamedTuple):
    """A record that stores a transactional id's new state. The state is None if the id has expired."""

    transactional_id: str
    transaction: TransactionMetadata | None
    version: int = 0
    """The value's schema version. Version 1 is needed to store the previous or next producer id."""


def encode_record(record: TransactionRecord) -> tuple[bytes, bytes | None]:
    """Encode a record's key and value. The value is None for a tombstone."""
    key = encode_coordinator_key(TransactionLogKey(transactional_id=record.transactional_id))
    if record.transaction is None:
        return key, None
    return key, encode_coordinator_value(_value(record.transaction, record.version), record.version)


def decode_record(key: bytes, value: bytes | None) -> TransactionRecord:
    """Decode a record from `__transaction_state`.

    Raises UnsupportedVersion for an unknown type or version, and ProtocolError for invalid bytes.
    """
    decoded_key = decode_coordinator_key(_FAMILY, key)
    assert isinstance(decoded_key, TransactionLogKey), "the family has no other type"
    if value is None:
        return TransactionRecord(decoded_key.transactional_id, None)

    decoded, version = decode_coordinator_value(_FAMILY, decoded_key.KEY, value)
    assert isinstance(decoded, TransactionLogValue), "the type of a key is the type of its value"
    return TransactionRecord(decoded_key.transactional_id, _transaction(decoded), version)


def _value(transaction: TransactionMetadata, version: int) -> TransactionLogValue:
    value = TransactionLogValue(
        producer_id=transaction.producer.id,
        producer_epoch=transaction.producer.epoch,
        transaction_timeout_ms=transaction.timeout_ms,
        transaction_status=transaction.status.id,
        transaction_partitions=_partitions(transaction),
        transaction_last_update_timestamp_ms=transaction.updated_at_ms,
        transaction_start_timestamp_ms=transaction.started_at_ms,
    )
    if version >= 1:
        value.previous_producer_id = transaction.previous_producer_id
        value.next_producer_id = transaction.next_producer_id
        value.client_transaction_version = transaction.client_transaction_version
    return value


def _partitions(transaction: TransactionMetadata) -> list[PartitionsSchema] | None:
    if transaction.status is TransactionStatus.EMPTY:
        return None
    by_topic = groupby(sorted(transaction.partitions), key=lambda partition: partition.topic)
    return [
        PartitionsSchema(topic=topic, partition_ids=[partition.partition for partition in partitions])
        for topic, partitions in by_topic
    ]


def _transaction(value: TransactionLogValue) -> TransactionMetadata:
    status = BY_ID.get(value.transaction_status)
    if status is None:
        raise ProtocolError(f"Unknown transaction state id {value.transaction_status}")
    return TransactionMetadata(
        ProducerIdAndEpoch(value.producer_id, value.producer_epoch),
        value.transaction_timeout_ms,
        status,
        frozenset(
            TopicPartition(topic.topic, partition)
            for topic in value.transaction_partitions or ()
            for partition in topic.partition_ids
        ),
        value.transaction_start_timestamp_ms,
        value.transaction_last_update_timestamp_ms,
        value.previous_producer_id,
        value.next_producer_id,
        value.client_transaction_version,
    )
