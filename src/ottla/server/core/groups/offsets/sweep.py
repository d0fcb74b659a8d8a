"""Splits work on all groups of a partition into small steps, to keep latency low."""

from ottla.server.core.groups.state import GroupsState

_OFFSETS_PER_STEP = 1_000
_GROUPS_PER_STEP = 200


def next_groups(
    state: GroupsState, remaining: tuple[str, ...] | None
) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the ids of the groups for this step and of those for later steps.

    `remaining` is None in the first step. Groups that are created later are left out.
    """
    if remaining is None:
        remaining = tuple(group_id for group_id, _ in state.groups.sorted_items())
    offsets = count = 0
    while count < len(remaining) and count < _GROUPS_PER_STEP and offsets < _OFFSETS_PER_STEP:
        offsets += len(state.offsets_of(remaining[count]))
        count += 1
    return remaining[:count], remaining[count:]
