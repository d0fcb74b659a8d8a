"""InitializeShareGroupState: set a share group's start offset, initially or on an admin reset."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.initialize_share_group_state_request import PartitionData
from ottla.protocol.wire.messages.initialize_share_group_state_response import PartitionResult
from ottla.server.core.shares.coordinator.context import SharesContext, check_not_negative
from ottla.server.core.shares.coordinator.state import UNKNOWN, StoredState
from ottla.server.core.shares.partition_key import SharePartitionKey


class InitializeState(NamedTuple):
    """Discard a share partition's delivery state, and start again at the given offset."""

    key: SharePartitionKey
    data: PartitionData

    def decide(self, context: SharesContext) -> PartitionResult:
        key = self.key
        state_epoch = self.data.state_epoch
        start_offset = self.data.start_offset
        check_not_negative(partition_id=key.partition, state_epoch=state_epoch)

        before = context.state.partitions.get(key)
        if before is not None and before.state_epoch > state_epoch:
            raise ApiError(ErrorCode.FENCED_STATE_EPOCH)
        context.check_exists(key)
        if before is not None and self._is_repeat(before):
            return PartitionResult(partition=key.partition)  # members may already be reading

        now_ms = context.now.wall_ms
        context.write_snapshot(
            key,
            StoredState(
                snapshot_epoch=0 if before is None else before.snapshot_epoch + 1,
                state_epoch=state_epoch,
                leader_epoch=0,
                start_offset=start_offset,
                delivery_complete_count=UNKNOWN if start_offset == UNKNOWN else 0,
                batches=(),
                created_ms=now_ms,
                written_ms=now_ms,
            ),
        )
        return PartitionResult(partition=key.partition)

    def _is_repeat(self, before: StoredState) -> bool:
        """Return whether the existing state was created by an earlier attempt of this request.

        Partitions that were added to a topic start at offset 0. Apache Kafka also reuses the epoch when an
        administrator changes an offset twice, but in that case no member will have used the state in between.
        """
        is_used = before.update_count > 0 or bool(before.batches)
        start_offset = self.data.start_offset
        return before.state_epoch == self.data.state_epoch and (
            start_offset == UNKNOWN or (start_offset == 0 and is_used)
        )

    def refused(self, error: ApiError) -> PartitionResult:
        return PartitionResult(partition=self.key.partition, error_code=error.code, error_message=str(error))
