"""Share group configuration: the broker's defaults and limits, and each group's settings."""

from collections.abc import Mapping
from typing import NamedTuple

from ottla.server.config.defaults import SAFE_DEFAULTS


class DeliverySettings(NamedTuple):
    """The group settings that control how records are delivered."""

    record_lock_duration_ms: int = 30_000
    delivery_count_limit: int = 5
    partition_max_record_locks: int = 2_000
    """The maximum size of the in-flight window. The window can exceed this limit by part of a batch,
    because batches aren't split."""
    renew_acknowledge_enable: bool = True
    has_dead_letter_queue: bool = False
    """Whether records that couldn't be processed are copied to a dead-letter topic (KIP-1191)."""


class Limits(NamedTuple):
    """A setting's default value, and the range to which a group's override is clamped."""

    default: int
    low: int
    high: int

    def apply(self, value: str | None) -> int:
        return self.default if value is None else min(max(int(value), self.low), self.high)


class SharesConfig(NamedTuple):
    """The broker's delivery-related `group.share.*` settings, with Kafka's defaults."""

    record_lock_duration_ms: Limits = Limits(30_000, 15_000, 60_000)
    delivery_count_limit: Limits = Limits(5, 2, 10)
    partition_max_record_locks: Limits = Limits(2_000, 100, 4_000)
    max_share_sessions: int = 2_000


class ShareGroupSettings(NamedTuple):
    """A share group's effective settings."""

    delivery: DeliverySettings
    auto_offset_reset: str
    """Where a new group starts reading: `earliest`, `latest`, or `by_duration:` followed by a duration."""
    read_committed: bool
    dead_letter_topic: str = ""
    """The topic that receives records that couldn't be processed (KIP-1191), or an empty string if there is
    none."""
    copies_dead_letters: bool = False
    """Whether dead letters include the original key and value."""

    @classmethod
    def of(
        cls, config: SharesConfig, overrides: Mapping[str, str], *, supports_dead_letters: bool = False
    ) -> "ShareGroupSettings":
        """Build a group's settings from the broker's configuration and the group's dynamic overrides."""
        configs = {**SAFE_DEFAULTS, **overrides}
        topic = overrides.get("errors.deadletterqueue.topic.name", "") if supports_dead_letters else ""
        return cls(
            DeliverySettings(
                config.record_lock_duration_ms.apply(overrides.get("share.record.lock.duration.ms")),
                config.delivery_count_limit.apply(overrides.get("share.delivery.count.limit")),
                config.partition_max_record_locks.apply(overrides.get("share.partition.max.record.locks")),
                overrides.get("share.renew.acknowledge.enable", "true") == "true",
                bool(topic),
            ),
            configs["share.auto.offset.reset"],
            configs["share.isolation.level"] == "read_committed",
            topic,
            overrides.get("errors.deadletterqueue.copy.record.enable") == "true",
        )
