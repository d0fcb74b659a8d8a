"""ListGroups: list the groups of a partition that match the filters."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.last_rebalance import LastRebalance
from ottla.server.core.groups.types.group import ListableGroup
from ottla.server.core.state_machine.decision import Refused

_NAMES_IN_FILTERS = {"NotReady": "not_ready"}
"""Kafka compares the lower-case names of states, but this one in another spelling."""


class ListedGroup(NamedTuple):
    """One group in the response, with Kafka's names."""

    id: str
    protocol_type: str
    state: str
    type: str
    last_rebalance: LastRebalance | None = None


class ListGroups(NamedTuple):
    """List groups by id. Filters ignore case; an empty one matches every group, an unknown name none."""

    states: frozenset[str] = frozenset()
    types: frozenset[str] = frozenset()

    def decide(self, context: GroupsContext) -> tuple[ListedGroup, ...] | Refused:
        states = {name.lower().strip() for name in self.states}
        types = {name.lower() for name in self.types}
        in_memory = context.soft.groups
        groups: list[tuple[str, ListableGroup]] = [
            (group_id, in_memory.get(group_id, durable))
            for group_id, durable in context.state.groups.sorted_items()
        ]
        listed = [
            ListedGroup(
                group_id,
                group.protocol_type or "",
                group.state_name,
                group.type,
                context.soft.rebalances.get(group_id),
            )
            for group_id, group in groups
        ]
        return tuple(
            group
            for group in listed
            if (not states or _NAMES_IN_FILTERS.get(group.state, group.state.lower()) in states)
            and (not types or group.type in types)
        )

    def refused(self, error: ApiError) -> tuple[ListedGroup, ...] | Refused:
        return Refused.with_error(error)
