"""OffsetDelete: delete a group's offsets for topics that it no longer subscribes to (KIP-496)."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.records import offset_tombstone
from ottla.server.core.state_machine.decision import CommandRefused


class DeleteOffsets(NamedTuple):
    """Delete offsets. The response lists an error code per partition, in request order."""

    group_id: str
    partitions: tuple[tuple[str, int], ...]

    def decide(self, context: GroupsContext) -> tuple[ErrorCode, ...] | CommandRefused:
        group = context.find_group(self.group_id)
        if group is None:
            raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {self.group_id} not found.")
        group.check_offset_delete(self.group_id)

        offsets = context.state.offsets_of(self.group_id)
        transactions = context.state.transactions_of(self.group_id)
        errors: list[ErrorCode] = []
        for topic, index in self.partitions:
            partition = TopicPartition(topic, index)
            if group.is_subscribed_to(topic):
                errors.append(ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC)
                continue
            errors.append(ErrorCode.NONE)
            if partition in offsets or partition in transactions:
                context.write(offset_tombstone(self.group_id, partition))
        return tuple(errors)

    def refused(self, error: ApiError) -> tuple[ErrorCode, ...] | CommandRefused:
        return CommandRefused.with_error(error)
