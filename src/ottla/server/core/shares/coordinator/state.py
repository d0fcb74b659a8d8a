"""The share group delivery state that is stored in one partition of `__share_group_state`."""

from collections.abc import Iterable
from typing import NamedTuple, TypeVar

from ottla.protocol.wire.messages import (
    read_share_group_state_response,
    share_snapshot_value,
    share_update_value,
    write_share_group_state_request,
)
from ottla.protocol.wire.messages.share_snapshot_value import ShareSnapshotValue
from ottla.protocol.wire.messages.share_update_value import ShareUpdateValue
from ottla.protocol.wire.primitives import ProtocolError
from ottla.server.core.shares.coordinator.records import ShareRecord
from ottla.server.core.shares.partition_key import SharePartitionKey
from ottla.server.core.shares.record_state import RecordState, StateBatch
from ottla.server.core.shares.state_batches import combine_batches
from ottla.server.core.state_machine.maps import PersistentMap

UNKNOWN = -1


class StoredState(NamedTuple):
    """The stored delivery state for one share group and partition."""

    snapshot_epoch: int
    state_epoch: int
    """Incremented when an administrator changes the group's offsets."""
    leader_epoch: int
    """The highest leader epoch with which a broker has read this state."""
    start_offset: int
    """The offset below which all records are finished, or UNKNOWN if the group hasn't started reading."""
    delivery_complete_count: int
    """The number of records at or after `start_offset` that won't be delivered again, or UNKNOWN."""
    batches: tuple[StateBatch, ...]
    created_ms: int = 0
    """Wall-clock time of the last snapshot, not counting rewrites of an unchanged snapshot."""
    written_ms: int = 0
    """Wall-clock time of the last snapshot."""
    snapshot_offset: int = 0
    """The offset of the last snapshot in the log."""
    update_count: int = 0
    """The number of updates written since the last snapshot."""


class ShareState(NamedTuple):
    """The coordinator's durable state, which only `apply` may change."""

    partitions: PersistentMap[SharePartitionKey, StoredState] = PersistentMap()
    next_offset: int = 0


def apply(state: ShareState, record: ShareRecord, offset: int | None = None) -> ShareState:
    """Apply `record`, which is at `offset` in the log (by default, right after the previous record)."""
    record_offset = state.next_offset if offset is None else offset
    partitions = state.partitions
    (key, value) = record
    before = partitions.get(key)

    if value is None:
        return ShareState(partitions.remove(key), record_offset + 1)
    if isinstance(value, ShareUpdateValue):
        after = _updated(before or StoredState(value.snapshot_epoch, 0, 0, UNKNOWN, UNKNOWN, ()), value)
    else:
        after = _snapshot(value, record_offset)
        if before is not None:
            after = after._replace(leader_epoch=max(before.leader_epoch, after.leader_epoch))
    return ShareState(partitions.set(key, after), record_offset + 1)


def _snapshot(value: ShareSnapshotValue, offset: int) -> StoredState:
    return StoredState(
        value.snapshot_epoch,
        value.state_epoch,
        value.leader_epoch,
        value.start_offset,
        value.delivery_complete_count,
        tuple(decode_batches(value.state_batches)),
        value.create_timestamp,
        value.write_timestamp,
        snapshot_offset=offset,
    )


def _updated(before: StoredState, value: ShareUpdateValue) -> StoredState:
    start_offset = before.start_offset if value.start_offset == UNKNOWN else value.start_offset
    batches = [*before.batches, *decode_batches(value.state_batches)]
    return before._replace(
        leader_epoch=max(before.leader_epoch, value.leader_epoch),
        start_offset=start_offset,
        delivery_complete_count=value.delivery_complete_count,
        batches=tuple(combine_batches(batches, start_offset)),
        update_count=before.update_count + 1,
    )


EncodedBatch = (
    share_snapshot_value.StateBatch
    | share_update_value.StateBatch
    | write_share_group_state_request.StateBatch
    | read_share_group_state_response.StateBatch
)


def decode_batches(batches: Iterable[EncodedBatch]) -> list[StateBatch]:
    """Decode a message's state batches. Raises ProtocolError if a state is unknown."""
    try:
        return [
            StateBatch(
                batch.first_offset, batch.last_offset, RecordState(batch.delivery_state), batch.delivery_count
            )
            for batch in batches
        ]
    except ValueError as error:
        raise ProtocolError(str(error)) from error


Encoded = TypeVar("Encoded", bound=EncodedBatch)


def encode_batches(batch_class: type[Encoded], batches: Iterable[StateBatch]) -> list[Encoded]:
    """Convert state batches to a message's own `batch_class` type."""
    return [
        batch_class(
            first_offset=batch.first,
            last_offset=batch.last,
            delivery_state=batch.state,
            delivery_count=batch.delivery_count,
        )
        for batch in batches
    ]
