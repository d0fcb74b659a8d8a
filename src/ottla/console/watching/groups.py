"""Follows all groups from poll to poll: their lag in seconds, and whether they move."""

from ottla.client.connecting.cluster import Cluster
from ottla.overview.explanations.member_causes import is_stuck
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
        """Return whether a member has a partition whose offset has not moved, although records wait."""
        state, movements = self.watched
        movement = movements.get(group.listing.id)
        return any(is_stuck(movement, *entry, state.now_ms) for entry in group.partitions.items())

    async def poll(self) -> GroupsState:
        """Fetch the groups, and update their lags, waits and movements. Raises KafkaError."""
        state = await self._lag_times.added_to(self._cluster, await fetch_groups(self._cluster, None))
        state = await self.readers.added_to(state)
        self.watched = Watched(state, moved(self.watched.movements, state, LONG_WATCH_MS))
        return state
