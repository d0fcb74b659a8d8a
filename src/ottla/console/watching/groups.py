"""Tracks every group across polls, to work out its lag in seconds and whether it is advancing."""

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupState
from ottla.overview.explanations.movement import LONG_WATCH_MS, moved
from ottla.overview.explanations.questions import Watched
from ottla.overview.groups import GroupProgress, GroupsState, fetch_groups
from ottla.overview.lag_times import LagTimes
from ottla.overview.readers import Readers


class GroupTracker:
    """Accumulates the state of the groups over one user's polls."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self.readers = Readers(cluster)
        self.watched = Watched(GroupsState([], is_one=False, now_ms=0), {})
        self._lag_times = LagTimes()

    def forget(self, group: str) -> None:
        """Forget a group's movement after an offset reset, which would otherwise look like progress."""
        state, movements = self.watched
        self.watched = Watched(
            state, {name: movement for name, movement in movements.items() if name != group}
        )

    def is_stuck(self, group: GroupProgress) -> bool:
        """Return whether any of the group's offsets has stopped advancing while records are waiting.

        For a stable group, only assigned partitions count, because the group may still have old offsets for
        other topics.
        """
        state, movements = self.watched
        movement = movements.get(group.listing.id)
        return movement is not None and any(
            movement.is_stuck(name, progress, state.now_ms)
            for name, progress in group.partitions.items()
            if progress.readers or group.listing.state is not GroupState.STABLE
        )

    async def poll(self) -> GroupsState:
        """Fetch the groups, and update their lags, waits and movements. Raises KafkaError."""
        state = await self._lag_times.attach_to(self._cluster, await fetch_groups(self._cluster, None))
        state = await self.readers.attach_to(state)
        self.watched = Watched(state, moved(self.watched.movements, state, LONG_WATCH_MS))
        return state
