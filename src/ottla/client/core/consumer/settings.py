"""Consumer settings."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import Literal

from ottla.client.core.consumer.assignors import ASSIGNORS
from ottla.client.core.progress_watch import STALL_TIMEOUT_MS
from ottla.client.core.settings import ClientSettings, check_choice

EARLIEST = -2
LATEST = -1
"""The special ListOffsets timestamps for the start and the end of the log."""
_RESETS = {"earliest": EARLIEST, "latest": LATEST, "none": None}


@dataclass(frozen=True, kw_only=True, eq=False, repr=False)
class ConsumerSettings(ClientSettings):
    """The settings that a consumer accepts, in addition to the common client settings."""

    group_id: str | None = None
    """The name of the consumer group. Consumers in a group divide the partitions between them, and the
    brokers store the group's offsets.

    Without a group, a consumer reads all partitions and doesn't commit offsets.
    """
    group_instance_id: str | None = None
    """A name, unique within the group, that makes this consumer a static member.

    A static member that restarts within the session timeout gets its partitions back without a rebalance.
    Under either `group_protocol`, a new consumer fences any running consumer with the same name.
    """
    auto_offset_reset: Literal["earliest", "latest", "none"] | timedelta | None = None
    """Where to start reading a partition that has no valid committed offset.

    By default, the consumer starts at the first record, but raises `OffsetOutOfRange` if its next record has
    been deleted. With any explicit value except `none`, it skips deleted records instead.
    `earliest` starts at the first record, `none` raises an error, and `timedelta(hours=1)` starts with the
    records from the last hour. `latest` reads only new records: a group that has no offsets commits its
    topics' end offsets before joining, and never skips a record after that. Java's default is `latest`.
    """
    enable_auto_commit: bool = True
    """Commit processed offsets periodically, before rebalances, and when the consumer closes."""
    auto_commit_interval_ms: int = 5_000
    """How often to commit if `enable_auto_commit` is set."""
    group_protocol: Literal["classic", "consumer"] | None = None
    """Who assigns the partitions: a group member (`classic`) or the brokers (`consumer`, KIP-848).

    With `consumer`, a rebalance only pauses the partitions that move. The default is `consumer`, but the
    client uses `classic` if the brokers don't support `consumer` or can't upgrade the group, or if you set
    `partition_assignment_strategy`, `session_timeout_ms` or `heartbeat_interval_ms`. Java's default is
    `classic`.
    """
    group_remote_assignor: str | None = None
    """The server-side assignor, such as `uniform` or `range`. The classic protocol does not use it.

    If `group_protocol` is not set, a consumer that reads several topics asks for `range`, so that it is
    assigned the same partition numbers in each topic. Otherwise the brokers choose.
    """
    partition_assignment_strategy: Sequence[str] | None = None
    """Assignors that this consumer supports, in order of preference: `range`, `roundrobin`, `sticky` and
    `cooperative-sticky`.

    A classic group uses an assignor that all of its consumers support. Default: `range` and
    `cooperative-sticky`.
    """
    session_timeout_ms: int | None = None
    """How long a classic group waits for a heartbeat before removing a consumer. Default: 45,000.

    With the `consumer` protocol, the brokers set both this timeout and the heartbeat interval.
    """
    heartbeat_interval_ms: int | None = None
    """How often to send heartbeats in a classic group. Keep it to at most a third of the session timeout.
    Default: 3,000."""
    max_poll_interval_ms: int = 300_000
    """The time limit for processing the records from one poll.

    If the application exceeds this limit, the consumer's partitions are reassigned to other consumers.
    """
    stall_timeout_ms: int = STALL_TIMEOUT_MS
    """The consumer is reported as not ready if it has pending records but finishes none for this long."""
    application_server: str | None = None
    """The address on which the consumer serves `/ready`, `/health` and `/metrics`, such as
    `localhost:8080`."""
    max_poll_records: int = 500
    """The maximum number of records that `poll` returns, unless you pass `max_records`."""
    isolation_level: Literal["read_uncommitted", "read_committed"] = "read_committed"
    """`read_committed` skips aborted records and waits for open transactions to finish. Java's default is
    `read_uncommitted`."""
    fetch_min_bytes: int = 1
    """The minimum size of a fetch response. The broker waits up to `fetch_max_wait_ms` for this much data."""
    fetch_max_wait_ms: int = 500
    """How long the broker may wait for `fetch_min_bytes`."""
    fetch_max_bytes: int = 52_428_800
    """The maximum size of a fetch response in bytes. It is only exceeded if a single batch is larger."""
    max_partition_fetch_bytes: int = 1_048_576
    """The maximum bytes per partition in a fetch response. It is only exceeded if a single batch is
    larger."""
    check_crcs: bool = True
    """Verify the checksum of each batch."""
    client_rack: str = ""
    """This client's rack or zone, as in `broker.rack`. It lets the brokers direct the client to a nearby
    replica."""
    allow_auto_create_topics: bool = True
    """Create missing topics, if `auto.create.topics.enable` is set on the brokers. Turn this off so that a
    misspelt name isn't created. The consumer then logs a warning, and waits for the topic."""

    def __post_init__(self) -> None:
        super().__post_init__()
        if not isinstance(self.auto_offset_reset, timedelta | None):
            check_choice("auto_offset_reset", self.auto_offset_reset, tuple(_RESETS))
        if self.stall_timeout_ms < 1:
            raise ValueError("stall_timeout_ms must be at least 1.")
        if self.max_poll_records < 1:
            raise ValueError(f"max_poll_records must be at least 1, not {self.max_poll_records}.")

        if self.group_protocol is not None:
            check_choice("group_protocol", self.group_protocol, ("classic", "consumer"))
        elif self.group_remote_assignor is not None and self.first_protocol == "classic":
            raise ValueError(
                "group_remote_assignor can't be combined with partition_assignment_strategy, "
                "session_timeout_ms or heartbeat_interval_ms, which choose the classic group protocol."
            )

        check_choice("isolation_level", self.isolation_level, ("read_uncommitted", "read_committed"))
        for name in self.assignors:
            check_choice("partition_assignment_strategy", name, tuple(ASSIGNORS))

    def reset_to(self, wall_ms: int) -> int | None:
        """Convert `auto_offset_reset` to a ListOffsets timestamp, or return None for `none`."""
        if isinstance(self.auto_offset_reset, timedelta):
            return wall_ms - self.auto_offset_reset // timedelta(milliseconds=1)
        return _RESETS[self.auto_offset_reset or "earliest"]

    @property
    def first_protocol(self) -> str:
        """The group protocol to try first."""
        classic = (self.partition_assignment_strategy, self.session_timeout_ms, self.heartbeat_interval_ms)
        return self.group_protocol or ("consumer" if classic == (None, None, None) else "classic")

    @property
    def assignors(self) -> Sequence[str]:
        return self.partition_assignment_strategy or ("range", "cooperative-sticky")

    @property
    def heartbeat_ms(self) -> int:
        return self.heartbeat_interval_ms or 3_000

    @property
    def read_committed(self) -> bool:
        return self.isolation_level == "read_committed"
