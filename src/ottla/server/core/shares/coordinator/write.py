"""WriteShareGroupState: let a partition leader persist the outcome of deliveries."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages import share_update_value
from ottla.protocol.wire.messages.share_update_value import ShareUpdateValue
from ottla.protocol.wire.messages.write_share_group_state_request import PartitionData
from ottla.protocol.wire.messages.write_share_group_state_response import PartitionResult
from ottla.server.core.shares.coordinator.context import SharesContext, check_not_negative
from ottla.server.core.shares.coordinator.records import ShareRecord
from ottla.server.core.shares.coordinator.state import StoredState, decode_batches, encode_batches
from ottla.server.core.shares.partition_key import SharePartitionKey
from ottla.server.core.shares.record_state import RecordState, StateBatch
from ottla.server.core.shares.state_batches import combine_batches

_KNOWN = frozenset(RecordState)


class WriteState(NamedTuple):
    """Store new record states, unless the request has a stale leader epoch or state epoch."""

    key: SharePartitionKey
    data: PartitionData

    def decide(self, context: SharesContext) -> PartitionResult:
        key = self.key
        data = self.data
        check_not_negative(
            partition_id=key.partition, leader_epoch=data.leader_epoch, state_epoch=data.state_epoch
        )
        stored = context.find(key, "Write")
        if stored.leader_epoch > data.leader_epoch:
            raise ApiError(ErrorCode.FENCED_LEADER_EPOCH)
        if stored.state_epoch > data.state_epoch:
            raise ApiError(ErrorCode.FENCED_STATE_EPOCH)
        context.check_exists(key)
        if not all(batch.delivery_state in _KNOWN for batch in data.state_batches):
            raise ApiError(ErrorCode.INVALID_REQUEST, "Unknown delivery state.")

        complete_count = data.delivery_complete_count
        if data.start_offset < stored.start_offset:
            complete_count = stored.delivery_complete_count
        elif data.start_offset == stored.start_offset:
            complete_count = max(complete_count, stored.delivery_complete_count)

        after = stored._replace(
            start_offset=max(data.start_offset, stored.start_offset), delivery_complete_count=complete_count
        )
        save_change(context, key, after, decode_batches(data.state_batches))
        return PartitionResult(partition=key.partition)

    def refused(self, error: ApiError) -> PartitionResult:
        return PartitionResult(partition=self.key.partition, error_code=error.code, error_message=str(error))


def save_change(
    context: SharesContext, key: SharePartitionKey, after: StoredState, changed: list[StateBatch]
) -> None:
    """Write an update record, or a new snapshot if enough updates have accumulated.

    `changed` holds the new batches, which haven't been merged into `after` yet.
    """
    if after.update_count >= context.config.snapshot_update_records_per_snapshot:
        now_ms = context.now.wall_ms
        snapshot = after._replace(
            snapshot_epoch=after.snapshot_epoch + 1,
            batches=tuple(combine_batches([*after.batches, *changed], after.start_offset)),
            created_ms=now_ms,
            written_ms=now_ms,
        )
        context.write_snapshot(key, snapshot)
        return

    value = ShareUpdateValue(
        snapshot_epoch=after.snapshot_epoch,
        leader_epoch=after.leader_epoch,
        start_offset=after.start_offset,
        delivery_complete_count=after.delivery_complete_count,
        state_batches=encode_batches(
            share_update_value.StateBatch, combine_batches(changed, after.start_offset)
        ),
    )
    context.write(ShareRecord(key, value))
