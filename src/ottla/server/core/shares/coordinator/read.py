"""ReadShareGroupState: let a new partition leader resume delivery from the stored state."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.read_share_group_state_request import PartitionData
from ottla.protocol.wire.messages.read_share_group_state_response import PartitionResult, StateBatch
from ottla.server.core.shares.coordinator.context import SharesContext, check_not_negative
from ottla.server.core.shares.coordinator.state import encode_batches
from ottla.server.core.shares.coordinator.write import save_change
from ottla.server.core.shares.partition_key import SharePartitionKey


class ReadState(NamedTuple):
    """Return a share partition's state, and fence writes from earlier leaders."""

    key: SharePartitionKey
    data: PartitionData

    def decide(self, context: SharesContext) -> PartitionResult:
        key = self.key
        leader_epoch = self.data.leader_epoch
        check_not_negative(partition_id=key.partition, leader_epoch=leader_epoch)
        stored = context.find(key, "Read")
        if stored.leader_epoch > leader_epoch:
            raise ApiError(ErrorCode.FENCED_LEADER_EPOCH)
        context.check_exists(key)

        if stored.leader_epoch < leader_epoch:
            save_change(context, key, stored._replace(leader_epoch=leader_epoch), [])

        return PartitionResult(
            partition=key.partition,
            state_epoch=stored.state_epoch,
            start_offset=stored.start_offset,
            state_batches=encode_batches(StateBatch, stored.batches),
        )

    def refused(self, error: ApiError) -> PartitionResult:
        return PartitionResult(partition=self.key.partition, error_code=error.code, error_message=str(error))
