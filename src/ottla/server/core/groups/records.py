"""The records stored in `__consumer_offsets`, in the versions that Kafka 4.4 writes."""

from typing import Final, NamedTuple

from ottla.protocol.ids import NO_PRODUCER, ProducerIdAndEpoch, TopicPartition
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.catalogue import coordinator_key_class
from ottla.protocol.wire.coordinator_records import (
    decode_coordinator_key,
    decode_coordinator_value,
    encode_coordinator_key,
    encode_coordinator_value,
)
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.group_metadata_key import GroupMetadataKey
from ottla.protocol.wire.messages.offset_commit_key import OffsetCommitKey
from ottla.protocol.wire.messages.offset_commit_value import OffsetCommitValue
from ottla.server.core.groups.committed_offset import CommittedOffset
from ottla.server.core.state_machine.transaction_marker import TransactionMarker

_FAMILY: Final = "group"
_OFFSET_COMMIT_VERSION: Final = 4
_EXPIRING_OFFSET_COMMIT_VERSION: Final = 1
"""The last record version that can store an expiry time chosen by the client."""


class GroupRecord(NamedTuple):
    """A decoded record, or a tombstone if its value is None."""

    key: Message
    value: Message | None
    version: int = 0
    """The schema version of `value`."""
    producer: ProducerIdAndEpoch = NO_PRODUCER
    """The transactional producer that wrote the record, if any."""


LogEntry = GroupRecord | TransactionMarker
"""Anything that can appear in a group coordinator's log."""


def encode_record(record: GroupRecord) -> tuple[bytes, bytes | None]:
    key, value, version, _ = record
    return encode_coordinator_key(key), None if value is None else encode_coordinator_value(value, version)


def decode_record(key: bytes, value: bytes | None) -> GroupRecord:
    """Decode a record.

    Raises:
        UnsupportedVersion: If the record's type or version is unknown.
        ProtocolError: If the record is malformed.
    """
    decoded_key = decode_coordinator_key(_FAMILY, key)
    if value is None:
        return GroupRecord(decoded_key, None)
    return GroupRecord(decoded_key, *decode_coordinator_value(_FAMILY, decoded_key.KEY, value))


def group_tombstone(group_id: str) -> GroupRecord:
    """Return the tombstone that deletes a classic group."""
    return GroupRecord(GroupMetadataKey(group=group_id), None)


def offset_commit(group_id: str, partition: TopicPartition, committed: CommittedOffset) -> GroupRecord:
    """Return the record that stores a committed offset.

    An offset with an expiry time must use an old record version, which can't store the leader epoch or topic
    id.
    """
    expires = committed.expires_at_ms >= 0
    value = OffsetCommitValue(
        offset=committed.offset,
        leader_epoch=-1 if expires else committed.leader_epoch,
        metadata=committed.metadata,
        commit_timestamp=committed.committed_at_ms,
        expire_timestamp=committed.expires_at_ms,
        topic_id=ZERO if expires else committed.topic_id,
    )
    version = _EXPIRING_OFFSET_COMMIT_VERSION if expires else _OFFSET_COMMIT_VERSION
    return GroupRecord(_offset_key(group_id, partition), value, version)


def offset_tombstone(group_id: str, partition: TopicPartition) -> GroupRecord:
    return GroupRecord(_offset_key(group_id, partition), None)


def tombstone(group_id: str, type_: int, name: str = "") -> GroupRecord:
    """Return a tombstone for a record type. `name` is the member or regex in the record's key, if any."""
    key = coordinator_key_class(_FAMILY, type_)()
    for field in key.FIELDS:
        setattr(key, field, group_id if field == "group_id" else name)
    return GroupRecord(key, None)


def _offset_key(group_id: str, partition: TopicPartition) -> OffsetCommitKey:
    return OffsetCommitKey(group=group_id, topic=partition.topic, partition=partition.partition)
