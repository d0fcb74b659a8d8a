"""Splits a sweep over all of a partition's groups into small steps, to keep latency low."""

from ottla.server.core.groups.state import GroupsState

_OFFSETS_PER_STEP = 1_000
_GROUPS_PER_STEP = 200


def next_groups(
    state: GroupsState, remaining: tuple[str, ...] | None
) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Split the remaining group ids into a batch for this step, and the rest for later steps.

    Pass None for `remaining` on the first step. Groups created after that step aren't visited.
    """
    if remaining is None:
        remaining = tuple(group_id for group_id, _ in state.groups.sorted_items())

    offsets = count = 0
    while count < len(remaining) and count < _GROUPS_PER_STEP and offsets < _OFFSETS_PER_STEP:
        offsets += len(state.offsets_of(remaining[count]))
        count += 1
    return remaining[:count], remaining[count:]
