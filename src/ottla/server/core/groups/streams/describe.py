"""StreamsGroupDescribe: describe a streams group, its members and their tasks."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.streams.members import find_streams_group
from ottla.server.core.groups.tasks.progress import StreamsProgress
from ottla.server.core.groups.types.streams import StreamsGroup
from ottla.server.core.state_machine.decision import CommandRefused


class DescribedStreamsGroup(NamedTuple):
    """A streams group, together with its members' state restoration progress."""

    group: StreamsGroup
    progress: StreamsProgress


class DescribeStreamsGroup(NamedTuple):
    """Return the streams group along with its members' restoration progress."""

    group_id: str

    def decide(self, context: GroupsContext) -> DescribedStreamsGroup | CommandRefused:
        group = find_streams_group(context, self.group_id)
        return DescribedStreamsGroup(group, context.soft.streams.get(self.group_id, StreamsProgress()))

    def refused(self, error: ApiError) -> DescribedStreamsGroup | CommandRefused:
        return CommandRefused.with_error(error)
