"""DeleteGroups: delete an empty group and its offsets (KIP-229)."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.records import offset_tombstone


class DeleteGroup(NamedTuple):
    """Delete one group. The response is an error code."""

    group_id: str

    def decide(self, context: GroupsContext) -> ErrorCode:
        group = context.find_group(self.group_id)
        if group is None:
            return ErrorCode.GROUP_ID_NOT_FOUND
        group.check_delete()

        partitions = {partition for partition, _ in context.state.offsets_of(self.group_id).sorted_items()}
        pending = context.state.transactions_of(self.group_id).sorted_items()
        partitions.update(partition for partition, _ in pending)
        for partition in sorted(partitions):
            context.write(offset_tombstone(self.group_id, partition))

        context.delete_group(self.group_id, group)
        return ErrorCode.NONE

    def refused(self, error: ApiError) -> ErrorCode:
        return error.code
