"""ReadShareGroupStateSummary: report a share group's progress, for describing its offsets."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError
from ottla.protocol.wire.messages.read_share_group_state_summary_request import PartitionData
from ottla.protocol.wire.messages.read_share_group_state_summary_response import PartitionResult
from ottla.server.core.shares.coordinator.context import SharesContext, check_not_negative
from ottla.server.core.shares.coordinator.state import UNKNOWN
from ottla.server.core.shares.partition_key import SharePartitionKey


class ReadSummary(NamedTuple):
    """Return a share partition's start offset and epochs."""

    key: SharePartitionKey
    data: PartitionData

    def decide(self, context: SharesContext) -> PartitionResult:
        check_not_negative(partition_id=self.key.partition)
        context.check_exists(self.key)

        stored = context.state.partitions.get(self.key)
        if stored is None:
            return PartitionResult(
                partition=self.key.partition, start_offset=UNKNOWN, delivery_complete_count=UNKNOWN
            )
        return PartitionResult(
            partition=self.key.partition,
            state_epoch=stored.state_epoch,
            leader_epoch=stored.leader_epoch,
            start_offset=stored.start_offset,
            delivery_complete_count=stored.delivery_complete_count,
        )

    def refused(self, error: ApiError) -> PartitionResult:
        return PartitionResult(partition=self.key.partition, error_code=error.code, error_message=str(error))
