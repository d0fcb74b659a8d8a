"""Follows all groups from poll to poll: their lag in seconds, and whether they move."""

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import GroupState
from ottla.overview.explanations.movement import LONG_WATCH_MS, moved
from ottla.overview.explanations.questions import Watched
from ottla.overview.groups import GroupProgress, GroupsState, fetch_groups
from ottla.overview.lag_times import LagTimes
from ottla.overview.readers import Readers


class GroupTracker:
    """What one user's polls have shown about groups."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self.readers = Readers(cluster)
        self.watched = Watched(GroupsState([], is_one=False, now_ms=0), {})
        self._lag_times = LagTimes()

    def forget(self, group: str) -> None:
        """Forget a group's movement after a reset of offsets, which would otherwise look like progress."""
        state, movements = self.watched
        self.watched = Watched(
            state, {name: movement for name, movement in movements.items() if name != group}
        )

    def is_stuck(self, group: GroupProgress) -> bool:
        """Return whether an offset has not moved, although records wait.

        In a stable group, only assigned partitions count: it can have old offsets of other topics.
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
        state = await self._lag_times.added_to(self._cluster, await fetch_groups(self._cluster, None))
        state = await self.readers.added_to(state)
        self.watched = Watched(state, moved(self.watched.movements, state, LONG_WATCH_MS))
        return state
