"""Follows all groups from poll to poll: their lag in seconds, and whether they move."""

from ottla.client.connecting.cluster import Cluster
from ottla.overview.explanations.movement import LONG_WATCH_MS, moved
from ottla.overview.explanations.questions import Watched
from ottla.overview.groups import GroupsState, fetch_groups
from ottla.overview.lag_times import LagTimes


class GroupTracker:
    """What one user's polls have shown about groups."""

    def __init__(self) -> None:
        self.watched = Watched(GroupsState([], is_one=False, now_ms=0), {})
        self._lag_times = LagTimes()

    def forget(self, group: str) -> None:
        """Forget a group's movement after a reset of offsets, which would otherwise look like progress."""
        state, movements = self.watched
        self.watched = Watched(
            state, {name: movement for name, movement in movements.items() if name != group}
        )

    async def poll(self, cluster: Cluster) -> GroupsState:
        """Fetch the groups, and update their lags and movements. Raises KafkaError."""
        state = await self._lag_times.added_to(cluster, await fetch_groups(cluster, None))
        self.watched = Watched(state, moved(self.watched.movements, state, LONG_WATCH_MS))
        return state
