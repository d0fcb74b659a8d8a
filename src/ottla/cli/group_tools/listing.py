"""Lists share groups or streams groups, for the `--list` and `--all-groups` options."""

import sys
from typing import Final

from ottla.cli.java.exceptions import IllegalArgument
from ottla.cli.java.joptsimple import Options
from ottla.client.administering.groups import list_all_groups
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupListing, GroupState, GroupType
from ottla.java.hash_order import hash_order

_WIDTH_MIN: Final = 15
_SHARE_STATES: Final = (GroupState.STABLE, GroupState.DEAD, GroupState.EMPTY)
_STATES: Final = {
    GroupType.SHARE: _SHARE_STATES,
    GroupType.STREAMS: (
        *_SHARE_STATES,
        GroupState.ASSIGNING,
        GroupState.RECONCILING,
        GroupState.NOT_READY,
    ),
}
"""The possible states for each type of group."""


async def print_groups(cluster: Cluster, type_: GroupType, options: Options, timeout_ms: int) -> None:
    if not options.has("state"):
        for group in await groups_of_type(cluster, type_, timeout_ms):
            sys.stdout.write(f"{group.id}\n")
        return

    groups = await groups_of_type(cluster, type_, timeout_ms, _states(type_, options.text("state")))
    width = max(_WIDTH_MIN, *(len(group.id) for group in groups), 0)
    for id_, state in [("GROUP", "STATE"), *((group.id, group.state.value) for group in groups)]:
        sys.stdout.write(f"{id_:{width}} {state}\n")


async def groups_of_type(
    cluster: Cluster, type_: GroupType, timeout_ms: int, states: tuple[GroupState, ...] = ()
) -> list[GroupListing]:
    """Return the groups of the given type. If `states` isn't empty, only return groups in those states."""
    groups = {group.id: group for group in await list_all_groups(cluster, states, (type_,), timeout_ms)}
    return [groups[id_] for id_ in hash_order(groups)]


async def chosen_groups(cluster: Cluster, type_: GroupType, options: Options, timeout_ms: int) -> list[str]:
    """Return the groups named on the command line, or every group of this type with `--all-groups`."""
    if not options.has("all-groups"):
        return options.texts("group")
    return [group.id for group in await groups_of_type(cluster, type_, timeout_ms)]


def _states(type_: GroupType, text: str | None) -> tuple[GroupState, ...]:
    if not text:
        return ()
    states = tuple(GroupState.parse(word.strip()) for word in text.split(","))
    if not set(states) <= set(_STATES[type_]):
        valid = ", ".join(state.value for state in _STATES[type_])
        raise IllegalArgument(f"Invalid state list '{text}'. Valid states are: {valid}")
    return states
