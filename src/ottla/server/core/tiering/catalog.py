"""The copies that one partition of `__remote_log_metadata` lists (`RemoteLogMetadataCache`)."""

from typing import Final

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.remote_log_segment_metadata_record import RemoteLogSegmentMetadataRecord
from ottla.protocol.wire.messages.remote_log_segment_metadata_update_record import (
    RemoteLogSegmentMetadataUpdateRecord,
)
from ottla.server.core.tiering.records import CopyState, PartitionId, SegmentCopy, copy_of, partition_of

_TRANSITIONS: Final = {
    (CopyState.STARTED, CopyState.FINISHED),
    (CopyState.STARTED, CopyState.DELETING),
    (CopyState.FINISHED, CopyState.DELETING),
    (CopyState.DELETING, CopyState.DELETED),
}


class Catalog:
    """A state machine. All brokers apply the same records, and ignore the same invalid transitions."""

    def __init__(self) -> None:
        self.next_offset = 0
        """The offset of the first record that is not applied yet."""
        self.interrupted: dict[SegmentCopy, int] = {}
        """Copies that were deleted unfinished, and when, in ms since 1970. The caller may remove entries."""
        self._copies: dict[PartitionId, dict[bytes, SegmentCopy]] = {}
        self._expired_until: dict[PartitionId, int] = {}

    @property
    def partitions(self) -> list[PartitionId]:
        return list(self._copies)

    def copies(self, partition: PartitionId) -> list[SegmentCopy]:
        """Return the copies that may have objects, in the order of their offsets."""
        return sorted(self._copies.get(partition, {}).values(), key=lambda copy: copy.base_offset)

    def state_of(self, copy: SegmentCopy) -> CopyState:
        known = self._copies.get(copy.partition, {}).get(copy.id)
        return CopyState.DELETED if known is None else known.state

    def expired_until(self, partition: PartitionId) -> int:
        """Return the largest end offset of a finished copy that a leader has deleted."""
        return self._expired_until.get(partition, 0)

    def apply(self, record: Message) -> None:
        """Apply a record. Apache Kafka defines records that delete a partition, but writes none."""
        if isinstance(record, RemoteLogSegmentMetadataRecord):
            copy = copy_of(record)
            self._copies.setdefault(copy.partition, {}).setdefault(copy.id, copy)
        elif isinstance(record, RemoteLogSegmentMetadataUpdateRecord):
            known = self._copies.get(partition_of(record), {}).get(bytes(record.remote_log_segment_id.id))
            if known is not None and (known.state, record.remote_log_segment_state) in _TRANSITIONS:
                if (known.state, record.remote_log_segment_state) == (CopyState.STARTED, CopyState.DELETING):
                    self.interrupted[known] = record.event_timestamp_ms
                self._update(known, CopyState(record.remote_log_segment_state))

    def _update(self, copy: SegmentCopy, state: CopyState) -> None:
        copies = self._copies[copy.partition]
        if copy.state is CopyState.FINISHED:
            self._expired_until[copy.partition] = max(self.expired_until(copy.partition), copy.end_offset)
        copies[copy.id] = copy._replace(state=state)
        if state is CopyState.DELETED:
            del copies[copy.id]
            if not copies:
                del self._copies[copy.partition]
