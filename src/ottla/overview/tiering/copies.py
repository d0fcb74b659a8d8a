"""Follows `__remote_log_metadata`, where brokers record the segments they copy to tiered storage."""

import asyncio
from collections import defaultdict
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.offsets import EARLIEST, LATEST
from ottla.client.core.consumer.fetched import FetchedPartition
from ottla.overview.findings import NotFound
from ottla.overview.records.scanning.chunks import HEADERS_MAX
from ottla.overview.records.scanning.leaders import Leaders
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.invalid_record import CorruptBatch, InvalidRecord, UnsupportedCompression
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC
from ottla.protocol.wire.catalogue import remote_log_record_class
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.fetch_response import PartitionData
from ottla.protocol.wire.messages.remote_log_segment_metadata_record import RemoteLogSegmentMetadataRecord
from ottla.protocol.wire.messages.remote_log_segment_metadata_update_record import (
    RemoteLogSegmentMetadataUpdateRecord,
)
from ottla.protocol.wire.metadata_records import decode_metadata_record
from ottla.protocol.wire.primitives import ProtocolError, UnsupportedVersion

_FINISHED: Final = 1
"""The state of a finished copy. Higher values mean that the copy is being deleted or has been deleted."""
_UNREADABLE: Final = (CorruptBatch, InvalidRecord, UnsupportedCompression, ProtocolError, UnsupportedVersion)


class Copy(NamedTuple):
    """A segment that has been copied, or is being copied, to tiered storage."""

    last_offset: int
    size: int
    is_finished: bool = False


@dataclass(slots=True)
class PartitionCopies:
    """One partition's remote segments, and the upload attempts since the last successful one."""

    by_id: dict[bytes, Copy] = field(default_factory=dict)
    trying_since_ms: int | None = None
    """The start time of the first attempt since the last successful copy, by the broker's clock."""
    tried_offset: int = -1
    """The last offset in the segment that was most recently attempted."""

    def bytes_from(self, offset: int) -> int:
        """Return the total size of the finished copies that contain records at or after `offset`."""
        return sum(
            copy.size for copy in self.by_id.values() if copy.is_finished and copy.last_offset >= offset
        )


class RemoteCopies:
    """The remote segments of all partitions. Each `catch_up` call only reads the new metadata records."""

    def __init__(self, timeout_s: float = 30) -> None:
        self._timeout_s = timeout_s
        self._partitions = defaultdict[tuple[bytes, int], PartitionCopies](PartitionCopies)
        self._positions: dict[int, int] = {}
        self._source_id: bytes | None = None

    def of(self, topic_id: bytes, partition: int) -> PartitionCopies:
        return self._partitions.get((topic_id, partition)) or PartitionCopies()

    async def catch_up(self, cluster: Cluster) -> bool:
        """Read to the end of the metadata topic.

        Return False if the read times out, if access is denied, or if the topic is unavailable or corrupt.
        """
        try:
            return await self._read(await Leaders.of(cluster, REMOTE_LOG_METADATA_TOPIC))
        except (KafkaError, NotFound, *_UNREADABLE):
            return False

    async def _read(self, leaders: Leaders) -> bool:
        if leaders.topic.id != self._source_id:  # a different cluster now runs at this address
            self._source_id = leaders.topic.id
            self._partitions.clear()
            self._positions.clear()

        indexes = leaders.topic.partitions
        starts = await leaders.offsets(indexes, EARLIEST)
        ends = await leaders.offsets(indexes, LATEST)
        if min(len(starts), len(ends)) < len(indexes):
            return False

        positions = self._positions
        positions |= {index: max(positions.get(index, 0), start.offset) for index, start in starts.items()}
        clock = asyncio.get_running_loop().time
        deadline_s = clock() + self._timeout_s
        while unread := {
            index: positions[index] for index in indexes if positions[index] < ends[index].offset
        }:
            if clock() > deadline_s:
                return False
            for index, data in (await leaders.fetch(unread, is_committed_only=False)).items():
                self._apply_all(index, data)
            if all(positions[index] == offset for index, offset in unread.items()):
                return False
        return True

    def _apply_all(self, index: int, data: PartitionData) -> None:
        fetched = FetchedPartition(
            TopicPartition(REMOTE_LOG_METADATA_TOPIC, index),
            data,
            self._positions[index],
            read_committed=False,
            check_crcs=True,
            headers_max=HEADERS_MAX,
        )
        while records := fetched.next_records():
            for record in records:
                self._apply(decode_metadata_record(record.value or b"", remote_log_record_class)[0])
                self._positions[index] = record.offset + 1
        self._positions[index] = fetched.position

    def _apply(self, record: Message) -> None:
        if not isinstance(record, RemoteLogSegmentMetadataRecord | RemoteLogSegmentMetadataUpdateRecord):
            return

        partition = record.remote_log_segment_id.topic_id_partition
        copies = self._partitions[bytes(partition.id), partition.partition]
        copy_id = bytes(record.remote_log_segment_id.id)
        if isinstance(record, RemoteLogSegmentMetadataRecord):
            copies.by_id[copy_id] = Copy(record.end_offset, record.segment_size_in_bytes)
            copies.trying_since_ms = copies.trying_since_ms or record.event_timestamp_ms
            copies.tried_offset = record.end_offset

        if record.remote_log_segment_state > _FINISHED:
            copies.by_id.pop(copy_id, None)
        elif record.remote_log_segment_state == _FINISHED and copy_id in copies.by_id:
            copies.by_id[copy_id] = copies.by_id[copy_id]._replace(is_finished=True)
            copies.trying_since_ms = None
