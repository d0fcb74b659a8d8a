"""The remote segments listed in one `__remote_log_metadata` partition (`RemoteLogMetadataCache`)."""

from collections import defaultdict
from typing import Final

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.remote_log_segment_metadata_record import RemoteLogSegmentMetadataRecord
from ottla.protocol.wire.messages.remote_log_segment_metadata_update_record import (
    RemoteLogSegmentMetadataUpdateRecord,
)
from ottla.server.core.tiering.copy_list import CopyList
from ottla.server.core.tiering.records import (
    CopyState,
    PartitionId,
    RemoteSegmentMetadata,
    copy_of,
    partition_of,
)

_TRANSITIONS: Final = {
    (CopyState.STARTED, CopyState.FINISHED),
    (CopyState.STARTED, CopyState.DELETING),
    (CopyState.FINISHED, CopyState.DELETING),
    (CopyState.DELETING, CopyState.DELETED),
}


class Catalog:
    """A state machine that tracks remote segments by applying metadata records.

    All brokers apply the same records, and ignore the same invalid transitions.
    """

    def __init__(self) -> None:
        self.next_offset = 0
        """The offset of the next record to apply."""
        self.interrupted: dict[RemoteSegmentMetadata, int] = {}
        """Remote segments whose deletion started before their upload finished, mapped to the time when the
        deletion started (in ms since 1970). The caller may remove entries."""
        self._lists = defaultdict[PartitionId, CopyList](CopyList)

    @property
    def partitions(self) -> list[PartitionId]:
        return [partition for partition, copies in self._lists.items() if copies.by_id]

    def segments_of(self, partition: PartitionId) -> CopyList:
        """Return the partition's live list of remote segments, which `apply` keeps up to date."""
        return self._lists[partition]

    def copies(self, partition: PartitionId) -> list[RemoteSegmentMetadata]:
        """Return the remote segments that may have objects in the store, in offset order."""
        return sorted(self._lists[partition].by_id.values(), key=lambda copy: copy.base_offset)

    def state_of(self, copy: RemoteSegmentMetadata) -> CopyState:
        known = self._lists[copy.partition].by_id.get(copy.id)
        return CopyState.DELETED if known is None else known.state

    def apply(self, record: Message) -> None:
        """Apply a record. Partition deletion records are ignored, since Kafka never writes them."""
        if isinstance(record, RemoteLogSegmentMetadataRecord):
            copy = copy_of(record)
            copies = self._lists[copy.partition]
            if copy.id not in copies.by_id:
                copies.put(copy)
        elif isinstance(record, RemoteLogSegmentMetadataUpdateRecord):
            copies = self._lists[partition_of(record)]
            known = copies.by_id.get(bytes(record.remote_log_segment_id.id))
            if known is not None and (known.state, record.remote_log_segment_state) in _TRANSITIONS:
                if (known.state, record.remote_log_segment_state) == (CopyState.STARTED, CopyState.DELETING):
                    self.interrupted[known] = record.event_timestamp_ms
                copies.put(known._replace(state=CopyState(record.remote_log_segment_state)))
