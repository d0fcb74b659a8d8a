"""Implements `kafka-consumer-groups --list`, and resolves `--group` and `--all-groups`."""

import sys

from ottla.cli.java.exceptions import IllegalArgument
from ottla.cli.java.joptsimple import Options
from ottla.client.administering.groups import list_all_groups
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupListing, GroupState, GroupType
from ottla.java.hash_order import hash_order

_WIDTH_MIN = 15
_CONSUMER_PROTOCOL_TYPES = ("", "consumer")
_TYPES = (GroupType.CLASSIC, GroupType.CONSUMER)
_STATES = (
    GroupState.PREPARING_REBALANCE,
    GroupState.COMPLETING_REBALANCE,
    GroupState.STABLE,
    GroupState.DEAD,
    GroupState.EMPTY,
    GroupState.ASSIGNING,
    GroupState.RECONCILING,
)


async def print_groups(cluster: Cluster, options: Options, timeout_ms: int) -> None:
    with_type = options.has("type")
    with_state = options.has("state")
    if not with_type and not with_state:
        for group in await _consumer_groups(cluster, (), _TYPES, timeout_ms):
            sys.stdout.write(f"{group.id}\n")
        return

    types = _parse_types(options.text("type"))
    states = _parse_states(options.text("state"))
    groups = await _consumer_groups(cluster, states, types, timeout_ms)

    width = max((max(_WIDTH_MIN, len(group.id)) for group in groups), default=_WIDTH_MIN) + 10
    rows = [
        ("GROUP", "TYPE", "STATE"),
        *((group.id, group.type.value, group.state.value) for group in groups),
    ]
    for id_, type_, state in rows:
        cells = [f"{id_:{width}}"]
        cells += [f"{type_:20}"] if with_type else []
        cells += [f"{state:20}"] if with_state else []
        sys.stdout.write(" ".join(cells) + "\n")


async def chosen_groups(cluster: Cluster, options: Options, timeout_ms: int) -> list[str]:
    """Return the groups named on the command line, or every consumer group with `--all-groups`."""
    if not options.has("all-groups"):
        return options.texts("group")
    return [group.id for group in await _consumer_groups(cluster, (), _TYPES, timeout_ms)]


async def _consumer_groups(
    cluster: Cluster, states: tuple[GroupState, ...], types: tuple[GroupType, ...], timeout_ms: int
) -> list[GroupListing]:
    listed = await list_all_groups(cluster, states, types, timeout_ms)
    groups = {group.id: group for group in listed if group.protocol_type in _CONSUMER_PROTOCOL_TYPES}
    return [groups[id_] for id_ in hash_order(groups)]


def _parse_states(text: str | None) -> tuple[GroupState, ...]:
    if not text:
        return ()
    states = tuple(GroupState.parse(word.strip()) for word in text.split(","))
    if not set(states) <= set(_STATES):
        valid = ", ".join(state.value for state in _STATES)
        raise IllegalArgument(f"Invalid state list '{text}'. Valid states are: {valid}")
    return states


def _parse_types(text: str | None) -> tuple[GroupType, ...]:
    if not text:
        return ()
    types = tuple(GroupType.parse(word.strip()) for word in text.lower().split(","))
    if not set(types) <= set(_TYPES):
        valid = ", ".join(group_type.value for group_type in _TYPES)
        raise IllegalArgument(f"Invalid types list '{text}'. Valid types are: {valid}")
    return types
