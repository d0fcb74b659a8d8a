"""Routes classic protocol requests to a consumer group whose members are still being upgraded."""

from collections.abc import Callable, Mapping
from typing import Any, Final, NamedTuple

from ottla.protocol.errors import ApiError
from ottla.server.core.groups.classic.heartbeat import Heartbeat
from ottla.server.core.groups.classic.join import JoinGroup
from ottla.server.core.groups.classic.leave import LeaveGroup
from ottla.server.core.groups.classic.sync import SyncGroup
from ottla.server.core.groups.consumer import classic_members
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.types.consumer import ConsumerGroup

IN_CONSUMER_GROUPS: Final[Mapping[type, Callable[[GroupsContext, ConsumerGroup, Any], Any]]] = {
    JoinGroup: classic_members.join,
    SyncGroup: classic_members.sync,
    Heartbeat: classic_members.heartbeat,
    LeaveGroup: classic_members.leave,
}
"""The handler to use for each `groups/classic/` command when it targets a non-empty consumer group."""


class RequestToConsumerGroup(NamedTuple):
    """Wraps a `groups/classic/` command that targets a non-empty consumer group."""

    group: ConsumerGroup
    command: Any

    def decide(self, context: GroupsContext) -> Any:
        return IN_CONSUMER_GROUPS[type(self.command)](context, self.group, self.command)

    def refused(self, error: ApiError) -> Any:
        return self.command.refused(error)
