"""ListGroups: list a partition's groups and match them against the request's filters."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

from ottla.protocol.errors import ApiError
from ottla.server.core.groups.abandoned import Abandoned, find_abandoned
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.last_rebalance import LastRebalance
from ottla.server.core.groups.types.group import ListableGroup
from ottla.server.core.state_machine.decision import CommandRefused

_NAMES_IN_FILTERS = {"NotReady": "not_ready"}
"""The names that Kafka's filters use for states, where they differ from the lower-case state name."""


class ListedGroup(NamedTuple):
    """A group's entry in the response, using Kafka's names for its state and type."""

    id: str
    protocol_type: str
    state: str
    type: str
    last_rebalance: LastRebalance | None = None
    abandoned: Abandoned = Abandoned()


class GroupFilter:
    """A request's case-insensitive state and type filters.

    An empty filter matches all groups, and an unknown state or type matches no group.
    """

    def __init__(self, states: Iterable[str], types: Iterable[str]) -> None:
        self._states = {name.lower().strip() for name in states}
        self._types = {name.lower() for name in types}

    def matches(self, group: ListedGroup) -> bool:
        state = _NAMES_IN_FILTERS.get(group.state, group.state.lower())
        return (not self._states or state in self._states) and (not self._types or group.type in self._types)


@dataclass(frozen=True, slots=True)
class ListGroups:
    """List all groups in id order. The result is lazy, so the caller can pause between groups."""

    finds_abandoned: bool = False

    def decide(self, context: GroupsContext) -> Iterator[ListedGroup] | CommandRefused:
        return _listed(context, finds_abandoned=self.finds_abandoned)

    def refused(self, error: ApiError) -> Iterator[ListedGroup] | CommandRefused:
        return CommandRefused.with_error(error)


def _listed(context: GroupsContext, *, finds_abandoned: bool) -> Iterator[ListedGroup]:
    """Yield the groups. Each command has its own context, so later commands do not change the result."""
    soft = context.soft
    for group_id, durable in context.state.groups.sorted_items():
        group: ListableGroup = soft.groups.get(group_id, durable)
        yield ListedGroup(
            id=group_id,
            protocol_type=group.protocol_type or "",
            state=group.state_name,
            type=group.type,
            last_rebalance=soft.rebalances.get(group_id),
            abandoned=find_abandoned(context, group_id) if finds_abandoned else Abandoned(),
        )
