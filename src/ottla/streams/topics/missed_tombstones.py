"""Decides whether local state is too old to be brought up to date from its changelogs.

Compaction removes a tombstone after a day (`delete.retention.ms`). State that has been behind its changelog
for longer may never see the deletion, so it has to be restored from the beginning.
"""

from typing import Final

from ottla.client.runtime.ports import wall_ms
from ottla.streams.state.backends.task_state import TaskState

_TOMBSTONE_MS: Final = 24 * 60 * 60 * 1000


def may_miss_tombstones(state: TaskState) -> bool:
    """Return whether the state could miss a deletion if it is behind its changelogs.

    Age alone is no reason to discard state, which may be the only copy of windows that are still open.
    """
    return any(state.offsets.values()) and wall_ms() - state.current_ms >= _TOMBSTONE_MS
