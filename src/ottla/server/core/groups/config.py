"""The group coordinator's configuration."""

from dataclasses import dataclass
from typing import NamedTuple

from ottla.server.config.defaults import SAFE_DEFAULTS


class GroupSetting(NamedTuple):
    """A setting that each group can override."""

    key: str
    """Name of the override, for example `consumer.session.timeout.ms`."""
    default: int
    lowest: int
    """The minimum value. A stored override can be lower, if it was set before the minimum was raised."""
    highest: int

    def value(self, override: str | None) -> int:
        """Return a group's effective value: its override clamped to the valid range, or the default."""
        return self.default if override is None else min(max(int(override), self.lowest), self.highest)


@dataclass(frozen=True, slots=True)
class ModernGroupsConfig:
    """The settings that consumer, share and streams groups have in common (`group.consumer.*` and so on)."""

    session_timeout_ms: GroupSetting
    heartbeat_interval_ms: GroupSetting
    assignment_interval_ms: GroupSetting
    """The minimum time between computing two target assignments."""
    max_size: int
    assignors: tuple[str, ...]
    """Names of the available assignors. The first assignor is the default."""


CONSUMER_DEFAULTS = ModernGroupsConfig(
    session_timeout_ms=GroupSetting("consumer.session.timeout.ms", 45_000, 45_000, 60_000),
    heartbeat_interval_ms=GroupSetting("consumer.heartbeat.interval.ms", 5_000, 5_000, 15_000),
    assignment_interval_ms=GroupSetting("consumer.assignment.interval.ms", 1_000, 0, 15_000),
    max_size=2**31 - 1,
    assignors=("uniform", "range"),
)


SHARE_DEFAULTS = ModernGroupsConfig(
    session_timeout_ms=GroupSetting("share.session.timeout.ms", 45_000, 45_000, 60_000),
    heartbeat_interval_ms=GroupSetting("share.heartbeat.interval.ms", 5_000, 5_000, 15_000),
    assignment_interval_ms=GroupSetting("share.assignment.interval.ms", 1_000, 0, 15_000),
    max_size=200,
    assignors=("simple",),
)


@dataclass(frozen=True, slots=True)
class StreamsGroupsConfig(ModernGroupsConfig):
    """Settings for streams groups (`group.streams.*`)."""

    initial_rebalance_delay_ms: GroupSetting
    """How long a new group waits for more members before it assigns tasks."""
    standby_replicas: GroupSetting
    """Number of standby replicas per task."""
    warmup_replicas: GroupSetting
    """The maximum number of concurrent warm-up tasks in a group. If 0, tasks move immediately."""
    task_offset_interval_ms: GroupSetting
    """How often members report their state restoration progress."""
    acceptable_recovery_lag: GroupSetting
    """How many records a task may lag behind and still count as restored."""
    stores_topology_descriptions: bool = False
    """Whether the coordinator asks members to send their topology description (KIP-1331)."""


STREAMS_DEFAULTS = StreamsGroupsConfig(
    session_timeout_ms=GroupSetting("streams.session.timeout.ms", 45_000, 45_000, 60_000),
    heartbeat_interval_ms=GroupSetting("streams.heartbeat.interval.ms", 5_000, 5_000, 15_000),
    assignment_interval_ms=GroupSetting("streams.assignment.interval.ms", 1_000, 0, 15_000),
    max_size=2**31 - 1,
    assignors=("sticky",),
    initial_rebalance_delay_ms=GroupSetting("streams.initial.rebalance.delay.ms", 3_000, 0, 2**31 - 1),
    standby_replicas=GroupSetting("streams.num.standby.replicas", 0, 0, 2),
    warmup_replicas=GroupSetting("streams.num.warmup.replicas", 2, 0, 20),
    task_offset_interval_ms=GroupSetting("streams.task.offset.interval.ms", 60_000, 15_000, 2**31 - 1),
    acceptable_recovery_lag=GroupSetting("streams.acceptable.recovery.lag", 10_000, 0, 2**63 - 1),
)


@dataclass(frozen=True, slots=True)
class GroupsConfig:
    """The group coordinator's settings. Names and defaults follow Kafka, with underscores for dots."""

    group_min_session_timeout_ms: int = 6_000
    group_max_session_timeout_ms: int = 1_800_000
    group_initial_rebalance_delay_ms: int = 3_000
    group_max_size: int = 2**31 - 1
    group_coordinator_rebalance_protocols: tuple[str, ...] = ("classic", "consumer", "streams")
    group_consumer: ModernGroupsConfig = CONSUMER_DEFAULTS
    group_consumer_migration_policy: str = "bidirectional"
    """The directions in which a non-empty group may switch protocol: `bidirectional`, `upgrade`, `downgrade`
    or `disabled`."""
    group_consumer_regex_refresh_interval_ms: int = 600_000
    group_streams: StreamsGroupsConfig = STREAMS_DEFAULTS
    group_share: ModernGroupsConfig = SHARE_DEFAULTS
    group_share_initialize_retry_interval_ms: int = 30_000
    offset_metadata_max_bytes: int = 4_096
    """Maximum length of an offset's metadata. As in Kafka, this is in UTF-16 code units, not bytes."""
    offsets_retention_minutes: int = int(SAFE_DEFAULTS["offsets.retention.minutes"])
    offsets_retention_check_interval_ms: int = 600_000
    offsets_commit_timeout_ms: int = 5_000
    """How long a response may wait for its records to be committed."""
    offsets_topic_compression_codec: int = 0
    """The codec id: 0 for none, 1 for gzip, 2 for snappy, 3 for lz4 or 4 for zstd."""
    offsets_load_buffer_size: int = 5 * 1024 * 1024

    @property
    def offsets_retention_ms(self) -> int:
        return self.offsets_retention_minutes * 60_000

    @property
    def new_member_join_timeout_ms(self) -> int:
        """How long a new member may wait for its JoinGroup response. Not configurable in Kafka."""
        return 5 * 60_000
