"""A leader's view of one follower, derived from the follower's fetch requests."""

from dataclasses import dataclass
from typing import Final

UNKNOWN: Final = -1
NEVER_MS: Final = -(2**62)


@dataclass(slots=True)
class FollowerState:
    """One follower's replication progress. A fetch at offset n confirms every record below n."""

    broker_id: int
    last_caught_up_ms: int
    """The monotonic time at which the follower was last fully caught up."""
    log_end_offset: int = UNKNOWN
    log_start_offset: int = UNKNOWN
    broker_epoch: int | None = None
    """The epoch of the broker incarnation that sent the last fetch (KIP-903), or -1 if the request didn't
    include one."""
    _last_fetch_ms: int = NEVER_MS
    _leader_end_at_last_fetch: int = UNKNOWN

    def record_fetch(
        self, fetch_offset: int, log_start_offset: int, broker_epoch: int, leader_end_offset: int, now_ms: int
    ) -> None:
        """Update the state from a fetch request at `fetch_offset`."""
        assert now_ms >= self._last_fetch_ms, "fetches are recorded in the order in which they arrive"
        if fetch_offset >= leader_end_offset:
            self.last_caught_up_ms = now_ms
        elif fetch_offset >= self._leader_end_at_last_fetch:
            # Under steady writes, a follower never reaches the current end of the log. It counts as caught up
            # as of its previous fetch once it reaches the offset where the log ended then.
            self.last_caught_up_ms = max(self.last_caught_up_ms, self._last_fetch_ms)

        self.log_end_offset = fetch_offset
        self.log_start_offset = log_start_offset
        self.broker_epoch = broker_epoch
        self._last_fetch_ms = now_ms
        self._leader_end_at_last_fetch = leader_end_offset

    def before_append(self, leader_end_offset: int, last_contact_ms: int) -> None:
        """Before an append, note that an up-to-date follower was caught up at its last contact."""
        assert leader_end_offset >= self._leader_end_at_last_fetch, "a leader never truncates"
        if self.log_end_offset >= leader_end_offset:
            self.last_caught_up_ms = max(self.last_caught_up_ms, last_contact_ms)

    def is_in_sync(self, leader_end_offset: int, now_ms: int, lag_time_max_ms: int) -> bool:
        """Return whether the follower is caught up, or was caught up within `replica.lag.time.max.ms`."""
        return self.log_end_offset >= leader_end_offset or now_ms - self.last_caught_up_ms <= lag_time_max_ms
