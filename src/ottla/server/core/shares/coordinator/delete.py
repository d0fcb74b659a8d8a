"""DeleteShareGroupState: delete the state for a partition that a share group no longer reads."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError
from ottla.protocol.wire.messages.delete_share_group_state_request import PartitionData
from ottla.protocol.wire.messages.delete_share_group_state_response import PartitionResult
from ottla.server.core.shares.coordinator.context import SharesContext, check_not_negative
from ottla.server.core.shares.coordinator.records import ShareRecord
from ottla.server.core.shares.partition_key import SharePartitionKey


class DeleteState(NamedTuple):
    """Delete a share partition's state, if there is any."""

    key: SharePartitionKey
    data: PartitionData

    def decide(self, context: SharesContext) -> PartitionResult:
        check_not_negative(partition_id=self.key.partition)
        context.check_exists(self.key)
        if self.key in context.state.partitions:
            context.write(ShareRecord(self.key, None))
        return PartitionResult(partition=self.key.partition)

    def refused(self, error: ApiError) -> PartitionResult:
        return PartitionResult(partition=self.key.partition, error_code=error.code, error_message=str(error))
