"""The records stored in `__share_group_state`: snapshots, and updates to the latest snapshot."""

from typing import Final, NamedTuple

from ottla.protocol.wire.coordinator_records import (
    decode_coordinator_key,
    decode_coordinator_value,
    encode_coordinator_key,
    encode_coordinator_value,
)
from ottla.protocol.wire.messages.share_snapshot_key import ShareSnapshotKey
from ottla.protocol.wire.messages.share_snapshot_value import ShareSnapshotValue
from ottla.protocol.wire.messages.share_update_key import ShareUpdateKey
from ottla.protocol.wire.messages.share_update_value import ShareUpdateValue
from ottla.server.core.shares.partition_key import SharePartitionKey

_FAMILY: Final = "share"
_VERSION: Final = 0


class ShareRecord(NamedTuple):
    """A snapshot or an update. A record without a value is a tombstone, which deletes the state."""

    key: SharePartitionKey
    value: ShareSnapshotValue | ShareUpdateValue | None


def encode_record(record: ShareRecord) -> tuple[bytes, bytes | None]:
    """Encode a record's key and value for the log."""
    group_id, topic_id, partition = record.key
    key_class = ShareUpdateKey if isinstance(record.value, ShareUpdateValue) else ShareSnapshotKey
    key = encode_coordinator_key(key_class(group_id=group_id, topic_id=topic_id, partition=partition))
    return key, None if record.value is None else encode_coordinator_value(record.value, _VERSION)


def decode_record(key: bytes, value: bytes | None) -> ShareRecord:
    """Decode a record.

    Raises UnsupportedVersion for an unknown type or version, and ProtocolError for invalid bytes.
    """
    decoded = decode_coordinator_key(_FAMILY, key)
    assert isinstance(decoded, ShareSnapshotKey | ShareUpdateKey), "the family has no other types"
    decoded_value = None if value is None else decode_coordinator_value(_FAMILY, decoded.KEY, value)[0]
    assert decoded_value is None or isinstance(decoded_value, ShareSnapshotValue | ShareUpdateValue)
    return ShareRecord(
        SharePartitionKey(decoded.group_id, decoded.topic_id, decoded.partition), decoded_value
    )
