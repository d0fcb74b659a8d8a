"""ConsumerGroupDescribe: describe a consumer group, its members and their assignments."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError
from ottla.server.core.groups.consumer.members import find_consumer_group
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.types.consumer import ConsumerGroup
from ottla.server.core.state_machine.decision import CommandRefused


class DescribeConsumerGroup(NamedTuple):
    """Return the consumer group itself. No copy is needed, because groups are immutable."""

    group_id: str

    def decide(self, context: GroupsContext) -> ConsumerGroup | CommandRefused:
        return find_consumer_group(context, self.group_id)

    def refused(self, error: ApiError) -> ConsumerGroup | CommandRefused:
        return CommandRefused.with_error(error)
