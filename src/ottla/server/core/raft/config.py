"""The metadata quorum's `controller.quorum.*` settings, with Kafka's defaults."""

from typing import NamedTuple


class QuorumConfig(NamedTuple):
    """The quorum's settings. Times are in milliseconds."""

    election_timeout_ms: int = 1_000
    fetch_timeout_ms: int = 2_000
    election_backoff_max_ms: int = 1_000
    append_linger_ms: int = 25
    """How long the leader collects appends before it syncs them.

    If this is 0, the leader syncs immediately. Records that are appended during a sync wait for the next
    sync.
    """
    request_timeout_ms: int = 2_000
    retry_backoff_ms: int = 20
    fetch_max_bytes: int = 1 << 20
    fetch_snapshot_max_bytes: int = 1 << 20
    fetch_max_wait_ms: int = 500
    auto_join: bool = False
    """Whether a controller that isn't a voter asks to join the voters (`auto.join.enable`, KIP-853)."""

    detects_dead_leader: bool = True
    """Whether to detect peers whose process has exited (`ottla.dead.process.detection.enable`)."""

    @property
    def check_quorum_timeout_ms(self) -> int:
        """How long a leader can go without fetches from a majority before it resigns."""
        return self.fetch_timeout_ms * 3 // 2

    @property
    def yield_ms(self) -> int:
        """How long a pre-vote winner delays its election, to give a better candidate time to start."""
        return self.election_timeout_ms // 4

    @property
    def begin_quorum_epoch_timeout_ms(self) -> int:
        """How long the leader waits before announcing itself again to a voter that isn't fetching."""
        return self.fetch_timeout_ms // 2
