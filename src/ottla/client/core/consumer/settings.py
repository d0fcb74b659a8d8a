"""Settings of a consumer."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import Literal

from ottla.client.core.consumer.assignors import ASSIGNORS
from ottla.client.core.progress_watch import STALL_TIMEOUT_MS
from ottla.client.core.settings import ClientSettings, check_choice

EARLIEST = -2
LATEST = -1
"""Special timestamps of ListOffsets: the start and the end of the log."""
_RESETS = {"earliest": EARLIEST, "latest": LATEST, "none": None}


@dataclass(frozen=True, kw_only=True, eq=False, repr=False)
class ConsumerSettings(ClientSettings):
    """Settings of a consumer, in addition to those of every client."""

    group_id: str | None = None
    """Name of the consumer group. Its consumers share the partitions, and the brokers store its offsets.

    Without a group, a consumer reads all partitions and commits nothing.
    """
    group_instance_id: str | None = None
    """Makes this consumer a static member, with a name that is unique in the group.

    If it restarts within the session timeout, it gets its partitions back without a rebalance. A new consumer
    fences a running consumer with the same name, even with `group_protocol="consumer"`.
    """
    auto_offset_reset: Literal["earliest", "latest", "none"] | timedelta = "latest"
    """Where to start reading a partition without a valid committed offset.

    `earliest` starts at the first record. `latest` reads only new records. `none` raises an error.
    `timedelta(hours=1)` starts with the records of the last hour.
    """
    enable_auto_commit: bool = True
    """Commit offsets of processed records regularly, before rebalances, and when the consumer closes."""
    auto_commit_interval_ms: int = 5_000
    """How often to commit if `enable_auto_commit` is set."""
    group_protocol: Literal["classic", "consumer"] = "classic"
    """`classic`: a consumer of the group assigns the partitions. `consumer`: the brokers do (KIP-848).

    With `consumer`, only consumers whose partitions change are interrupted.
    """
    group_remote_assignor: str | None = None
    """Assignor on the brokers, such as `uniform` or `range`. Only used with `group_protocol="consumer"`."""
    partition_assignment_strategy: Sequence[str] = ("range", "cooperative-sticky")
    """Assignors that this consumer supports, the preferred one first: `range`, `roundrobin`, `sticky` and
    `cooperative-sticky`.

    The group uses one that all its consumers support. Not used with `group_protocol="consumer"`.
    """
    session_timeout_ms: int = 45_000
    """The group removes a consumer that sends no heartbeat for this time.

    With `group_protocol="consumer"`, the brokers set both this timeout and the heartbeat interval.
    """
    heartbeat_interval_ms: int = 3_000
    """How often to send heartbeats to the group. Use at most a third of `session_timeout_ms`."""
    max_poll_interval_ms: int = 300_000
    """The time limit for processing the records of one poll.

    If the application exceeds it, other consumers get its partitions.
    """
    stall_timeout_ms: int = STALL_TIMEOUT_MS
    """The consumer is not ready if it has records to handle, and finishes none for this time."""
    max_poll_records: int = 500
    """How many records `poll` returns at most, unless it is called with `max_records`."""
    isolation_level: Literal["read_uncommitted", "read_committed"] = "read_uncommitted"
    """`read_committed` skips aborted transactions, and waits until open ones end."""
    fetch_min_bytes: int = 1
    """The minimum size of a fetch response. The broker waits up to `fetch_max_wait_ms` for this much data."""
    fetch_max_wait_ms: int = 500
    """How long the broker may wait for `fetch_min_bytes`."""
    fetch_max_bytes: int = 52_428_800
    """Maximum size of a response in bytes. Only a single larger batch may exceed it."""
    max_partition_fetch_bytes: int = 1_048_576
    """Maximum bytes from one partition in a response. Only a single larger batch may exceed it."""
    check_crcs: bool = True
    """Verify the checksum of each batch."""
    client_rack: str = ""
    """Rack or zone of this client, like `broker.rack`. Brokers can then let it read from a replica nearby."""
    allow_auto_create_topics: bool = True
    """Create missing topics, if `auto.create.topics.enable` is set on the brokers."""

    def __post_init__(self) -> None:
        super().__post_init__()
        if not isinstance(self.auto_offset_reset, timedelta):
            check_choice("auto_offset_reset", self.auto_offset_reset, tuple(_RESETS))
        if self.stall_timeout_ms < 1:
            raise ValueError("stall_timeout_ms must be at least 1.")
        if self.max_poll_records < 1:
            raise ValueError(f"max_poll_records must be at least 1, not {self.max_poll_records}.")
        check_choice("group_protocol", self.group_protocol, ("classic", "consumer"))
        check_choice("isolation_level", self.isolation_level, ("read_uncommitted", "read_committed"))
        for name in self.partition_assignment_strategy:
            check_choice("partition_assignment_strategy", name, tuple(ASSIGNORS))

    def reset_to(self, wall_ms: int) -> int | None:
        """Return `auto_offset_reset` as a timestamp of ListOffsets, or None for `none`."""
        if isinstance(self.auto_offset_reset, timedelta):
            return wall_ms - self.auto_offset_reset // timedelta(milliseconds=1)
        return _RESETS[self.auto_offset_reset]

    @property
    def read_committed(self) -> bool:
        return self.isolation_level == "read_committed"
