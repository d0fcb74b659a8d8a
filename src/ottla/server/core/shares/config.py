"""Configuration of share groups: defaults and limits of the broker, and settings of each group."""

from collections.abc import Mapping
from typing import Final, NamedTuple

_LATEST: Final = "latest"


class DeliverySettings(NamedTuple):
    """The configuration of a group that concerns the delivery of records."""

    record_lock_duration_ms: int = 30_000
    delivery_count_limit: int = 5
    partition_max_record_locks: int = 2_000
    """Largest size of the window. It may be larger by a part of a batch, because batches are not divided."""
    renew_acknowledge_enable: bool = True
    has_dead_letter_queue: bool = False
    """Whether to copy records that were not processed to another topic (KIP-1191)."""


class Limits(NamedTuple):
    """The default of a setting, and its limits. A group's override is clamped to the limits."""

    default: int
    low: int
    high: int

    def apply(self, value: str | None) -> int:
        return self.default if value is None else min(max(int(value), self.low), self.high)


class SharesConfig(NamedTuple):
    """Values of `group.share.*` that concern deliveries, with Kafka's defaults."""

    record_lock_duration_ms: Limits = Limits(30_000, 15_000, 60_000)
    delivery_count_limit: Limits = Limits(5, 2, 10)
    partition_max_record_locks: Limits = Limits(2_000, 100, 4_000)
    max_share_sessions: int = 2_000


class ShareGroupSettings(NamedTuple):
    """The settings of one group."""

    delivery: DeliverySettings
    auto_offset_reset: str
    """Where a new group starts: `earliest`, `latest`, or `by_duration:` with a duration."""
    read_committed: bool
    dead_letter_topic: str = ""
    """The topic for records that were not processed (KIP-1191), or an empty string."""
    copies_dead_letters: bool = False
    """Whether dead letters include the original key and value."""

    @classmethod
    def of(
        cls, config: SharesConfig, overrides: Mapping[str, str], *, supports_dead_letters: bool = False
    ) -> "ShareGroupSettings":
        """Return the settings of a group with these dynamic configurations."""
        topic = overrides.get("errors.deadletterqueue.topic.name", "") if supports_dead_letters else ""
        return cls(
            DeliverySettings(
                config.record_lock_duration_ms.apply(overrides.get("share.record.lock.duration.ms")),
                config.delivery_count_limit.apply(overrides.get("share.delivery.count.limit")),
                config.partition_max_record_locks.apply(overrides.get("share.partition.max.record.locks")),
                overrides.get("share.renew.acknowledge.enable", "true") == "true",
                bool(topic),
            ),
            overrides.get("share.auto.offset.reset", _LATEST),
            overrides.get("share.isolation.level") == "read_committed",
            topic,
            overrides.get("errors.deadletterqueue.copy.record.enable") == "true",
        )
