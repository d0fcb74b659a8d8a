"""ShareGroupDescribe: describe a share group, its members and their assignments."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.share.members import find_share_group
from ottla.server.core.groups.types.share import ShareGroup
from ottla.server.core.state_machine.decision import CommandRefused


class DescribeShareGroup(NamedTuple):
    """Return the share group itself. No copy is needed, because groups are immutable."""

    group_id: str

    def decide(self, context: GroupsContext) -> ShareGroup | CommandRefused:
        return find_share_group(context, self.group_id)

    def refused(self, error: ApiError) -> ShareGroup | CommandRefused:
        return CommandRefused.with_error(error)
