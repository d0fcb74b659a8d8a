"""Cross-checks the backup host's clock against the cluster's, because either one may be wrong."""

import asyncio
from contextlib import suppress
from math import inf
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.quorum import describe_quorum
from ottla.client.runtime.ports import wall_ms
from ottla.protocol.errors import KafkaError

TOLERANCE_MS: Final = 5 * 60_000
_READING_AGE_MAX_S: Final = 60
_TIMEOUT_MS: Final = 2_000


class Clocks:
    """Supplies the time that is used to date restore points and to expire old series.

    The cluster's time is read from its active controller.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._now_s = asyncio.get_running_loop().time
        self._read_s = -inf
        self._read_ms: int | None = None
        """The cluster's time at the monotonic time `_read_s`."""
        self.last_point_ms = 0
        """The time of the latest restore point, used as a tie-breaker when the clocks disagree."""

    async def refresh(self) -> None:
        """Read the cluster's clock if a new reading is due.

        While no controller is available, the time is extrapolated from the last reading.
        """
        if self.problem or self._now_s() >= self._read_s + _READING_AGE_MAX_S:
            with suppress(KafkaError):
                quorum = await self._cluster.call(describe_quorum(), _TIMEOUT_MS)
                self._read_ms = max(voter.last_caught_up_timestamp for voter in quorum.voters)
                self._read_s = self._now_s()

    @property
    def problem(self) -> str | None:
        """The reason why the time can't be trusted, or None if both clocks agree."""
        if (cluster_ms := self._cluster_ms) is None:
            return (
                "The backup can't read the cluster's clock, so it won't delete old copies. It needs an "
                "active controller and the Describe permission on the cluster."
            )

        if abs(ahead_ms := wall_ms() - cluster_ms) <= TOLERANCE_MS:
            return None
        return (
            f"The backup's clock is {'ahead of' if ahead_ms > 0 else 'behind'} the cluster's. The backup "
            "won't delete old copies until you correct the wrong clock."
        )

    def now_ms(self) -> int:
        """Return the current time.

        If the clocks disagree, use the earlier clock, unless it is behind the last restore point. If there is
        no restore point yet, use the cluster's clock.
        """
        cluster_ms = self._cluster_ms
        if cluster_ms is None or self.problem is None:
            return wall_ms()

        earlier_ms, later_ms = sorted((cluster_ms, wall_ms()))
        if not self.last_point_ms:
            return cluster_ms
        return earlier_ms if earlier_ms >= self.last_point_ms - TOLERANCE_MS else later_ms

    @property
    def _cluster_ms(self) -> int | None:
        if self._read_ms is None:
            return None
        return self._read_ms + int((self._now_s() - self._read_s) * 1000)
