"""The `__remote_log_metadata` records, which describe remote segments (`RemoteLogMetadataSerde`)."""

from enum import IntEnum
from struct import Struct
from typing import Final, NamedTuple

from ottla.protocol.murmur2 import partition_for_key
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import remote_log_segment_metadata_record as added
from ottla.protocol.wire.messages import remote_log_segment_metadata_update_record as updated
from ottla.server.core.log.leader_epochs import EpochStart

_HALVES: Final = Struct(">IIII")


class CopyState(IntEnum):
    """A remote segment's lifecycle states, in order. Only a FINISHED segment may be read."""

    STARTED = 0
    FINISHED = 1
    DELETING = 2
    DELETED = 3


class PartitionId(NamedTuple):
    """Identifies a partition, using the topic id to tell recreated topics apart."""

    topic: str
    topic_id: bytes
    partition: int

    def __str__(self) -> str:
        return f"{self.topic}-{self.partition}"

    def metadata_partition(self, partition_count: int) -> int:
        """Return this partition's `__remote_log_metadata` partition (`RemoteLogMetadataTopicPartitioner`)."""
        first, second, third, fourth = _HALVES.unpack(self.topic_id)
        java_hash = 1
        for part in (third ^ fourth, first ^ second, self.partition):
            java_hash = (31 * java_hash + part) & 0xFFFFFFFF
        return partition_for_key(java_hash.to_bytes(4), partition_count)


class RemoteSegmentMetadata(NamedTuple):
    """Describes a remote segment (`RemoteLogSegmentMetadata`). Each upload attempt gets a new id."""

    partition: PartitionId
    id: bytes
    base_offset: int
    end_offset: int
    """The exclusive end offset. Kafka's records store the inclusive end offset, which is 1 lower."""
    size: int
    max_timestamp: int
    epochs: tuple[EpochStart, ...]
    has_aborts: bool
    last_write_ms: int
    """When the local segment was last appended to. If the record doesn't say, the upload time is used."""
    state: CopyState = CopyState.STARTED


def start_record(copy: RemoteSegmentMetadata, broker: int, now_ms: int) -> Message:
    """Build the record that announces a remote segment, before any of its objects are uploaded."""
    topic, topic_id, index = copy.partition
    partition = added.TopicIdPartitionEntry(name=topic, id=topic_id, partition=index)
    return added.RemoteLogSegmentMetadataRecord(
        remote_log_segment_id=added.RemoteLogSegmentIdEntry(topic_id_partition=partition, id=copy.id),
        start_offset=copy.base_offset,
        end_offset=copy.end_offset - 1,
        broker_id=broker,
        max_timestamp_ms=copy.max_timestamp,
        event_timestamp_ms=now_ms,
        segment_leader_epochs=[
            added.SegmentLeaderEpochEntry(leader_epoch=epoch, offset=offset) for epoch, offset in copy.epochs
        ],
        segment_size_in_bytes=copy.size,
        remote_log_segment_state=CopyState.STARTED,
        txn_index_empty=not copy.has_aborts,
        last_write_ms=copy.last_write_ms,
    )


def update_record(copy: RemoteSegmentMetadata, state: CopyState, broker: int, now_ms: int) -> Message:
    topic, topic_id, index = copy.partition
    partition = updated.TopicIdPartitionEntry(name=topic, id=topic_id, partition=index)
    return updated.RemoteLogSegmentMetadataUpdateRecord(
        remote_log_segment_id=updated.RemoteLogSegmentIdEntry(topic_id_partition=partition, id=copy.id),
        broker_id=broker,
        event_timestamp_ms=now_ms,
        remote_log_segment_state=state,
    )


def partition_of(
    record: added.RemoteLogSegmentMetadataRecord | updated.RemoteLogSegmentMetadataUpdateRecord,
) -> PartitionId:
    entry = record.remote_log_segment_id.topic_id_partition
    return PartitionId(entry.name, bytes(entry.id), entry.partition)


def copy_of(record: added.RemoteLogSegmentMetadataRecord) -> RemoteSegmentMetadata:
    epochs = (EpochStart(entry.leader_epoch, entry.offset) for entry in record.segment_leader_epochs)
    return RemoteSegmentMetadata(
        partition=partition_of(record),
        id=bytes(record.remote_log_segment_id.id),
        base_offset=record.start_offset,
        end_offset=record.end_offset + 1,
        size=record.segment_size_in_bytes,
        max_timestamp=record.max_timestamp_ms,
        epochs=tuple(sorted(epochs)),
        has_aborts=not record.txn_index_empty,
        last_write_ms=record.last_write_ms if record.last_write_ms >= 0 else record.event_timestamp_ms,
    )
