"""Formats `__remote_log_metadata` records the way Kafka's Java classes print them."""

from typing import Any, Final

from ottla.protocol.records.records import Record
from ottla.protocol.uuid import format_uuid
from ottla.protocol.wire.catalogue import remote_log_record_class
from ottla.protocol.wire.messages.remote_log_segment_metadata_record import RemoteLogSegmentMetadataRecord
from ottla.protocol.wire.messages.remote_log_segment_metadata_update_record import (
    RemoteLogSegmentMetadataUpdateRecord,
)
from ottla.protocol.wire.messages.remote_partition_delete_metadata_record import (
    RemotePartitionDeleteMetadataRecord,
)
from ottla.protocol.wire.metadata_records import decode_metadata_record
from ottla.protocol.wire.primitives import ProtocolError, UnsupportedVersion

_SEGMENT_STATES: Final = dict(
    enumerate(
        ("COPY_SEGMENT_STARTED", "COPY_SEGMENT_FINISHED", "DELETE_SEGMENT_STARTED", "DELETE_SEGMENT_FINISHED")
    )
)
_PARTITION_STATES: Final = dict(
    enumerate(("DELETE_PARTITION_MARKED", "DELETE_PARTITION_STARTED", "DELETE_PARTITION_FINISHED"))
)


def parse_remote_log_record(record: Record) -> tuple[str | None, str | None]:
    """Parse a remote log metadata record. These records don't have keys."""
    try:
        message, _ = decode_metadata_record(record.value or b"", remote_log_record_class)
    except (ProtocolError, UnsupportedVersion) as error:
        return None, f"Error at offset {record.offset}, skipping. {error}"

    if isinstance(message, RemoteLogSegmentMetadataRecord):
        return None, _format_segment_metadata(message)
    if isinstance(message, RemoteLogSegmentMetadataUpdateRecord):
        return None, _java_text(
            "RemoteLogSegmentMetadataUpdate",
            remoteLogSegmentId=_segment_id(message.remote_log_segment_id),
            customMetadata=_custom(message.custom_metadata),
            state=_SEGMENT_STATES.get(message.remote_log_segment_state, "null"),
            eventTimestampMs=message.event_timestamp_ms,
            brokerId=message.broker_id,
        )

    assert isinstance(message, RemotePartitionDeleteMetadataRecord), "the topic has three types of records"
    return None, _java_text(
        "RemotePartitionDeleteMetadata",
        topicPartition=_partition(message.topic_id_partition),
        state=_PARTITION_STATES.get(message.remote_partition_delete_state, "null"),
        eventTimestampMs=message.event_timestamp_ms,
        brokerId=message.broker_id,
    )


def _format_segment_metadata(message: RemoteLogSegmentMetadataRecord) -> str:
    epochs = sorted((entry.leader_epoch, entry.offset) for entry in message.segment_leader_epochs)
    return _java_text(
        "RemoteLogSegmentMetadata",
        remoteLogSegmentId=_segment_id(message.remote_log_segment_id),
        startOffset=message.start_offset,
        endOffset=message.end_offset,
        brokerId=message.broker_id,
        maxTimestampMs=message.max_timestamp_ms,
        eventTimestampMs=message.event_timestamp_ms,
        segmentLeaderEpochs=_java_text("", **{str(epoch): offset for epoch, offset in epochs}),
        segmentSizeInBytes=message.segment_size_in_bytes,
        customMetadata=_custom(message.custom_metadata),
        state=_SEGMENT_STATES.get(message.remote_log_segment_state, "null"),
        txnIdxEmpty=str(message.txn_index_empty).lower(),
    )


def _segment_id(entry: Any) -> str:
    partition = _partition(entry.topic_id_partition)
    return _java_text("RemoteLogSegmentId", topicIdPartition=partition, id=format_uuid(entry.id))


def _partition(entry: Any) -> str:
    return f"{format_uuid(entry.id)}:{entry.name}-{entry.partition}"


def _custom(data: bytes | None) -> str:
    return "Optional.empty" if data is None else f"Optional[CustomMetadata{{{len(data)} bytes}}]"


def _java_text(name: str, /, **fields: object) -> str:
    return name + "{" + ", ".join(f"{key}={value}" for key, value in fields.items()) + "}"
