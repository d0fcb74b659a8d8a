"""The node's defaults that differ from Kafka's, because Kafka's lose, skip or repeat records.

They replace the defaults in the settings' definitions, so they apply however a node is configured, and
DescribeConfigs reports them as defaults. docs/compatibility.md gives the reason for each.
"""

from collections.abc import Mapping
from typing import Final

SAFE_DEFAULTS: Final[Mapping[str, str]] = {
    # Fsync before acknowledging. The second name is the same setting for a topic.
    "log.flush.interval.messages": "1",
    "flush.messages": "1",
    # The largest value, about 4,000 years. Kafka's setting has no value for "never".
    "offsets.retention.minutes": "2147483647",
    "share.auto.offset.reset": "earliest",
    "share.isolation.level": "read_committed",
}
WITHOUT_FSYNC: Final[Mapping[str, str]] = {"log.flush.interval.messages": "9223372036854775807"}
"""The setting for a node whose data is deleted when it stops."""
_REPLICAS_MAX: Final = 3


def default_replication_factor(broker_count: int) -> int:
    """Return a new topic's replica count if neither the request nor `default.replication.factor` sets it."""
    return max(1, min(broker_count, _REPLICAS_MAX))
