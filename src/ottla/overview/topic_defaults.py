"""Reads the brokers' defaults for the topic settings that decide which records are kept."""

from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.configs import describe_configs
from ottla.overview.brokers import call_or_none
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType

_BROKER_NAMES: Final = {
    "cleanup.policy": "log.cleanup.policy",
    "delete.retention.ms": "log.cleaner.delete.retention.ms",
    "min.compaction.lag.ms": "log.cleaner.min.compaction.lag.ms",
    "retention.bytes": "log.retention.bytes",
    "retention.ms": "log.retention.ms",
    "segment.bytes": "log.segment.bytes",
}
_RETENTION_UNITS_MS: Final = {"log.retention.minutes": 60_000, "log.retention.hours": 3_600_000}


async def fetch_retention_defaults(cluster: Cluster) -> dict[str, str]:
    """Return the defaults by topic setting name, or nothing if the user isn't allowed to see them."""
    broker = ConfigResource(ConfigResourceType.BROKER, str(min(cluster.view.nodes)))
    call = describe_configs([broker], names=[*_BROKER_NAMES.values(), *_RETENTION_UNITS_MS])
    described = await call_or_none(cluster, call) or {}
    values = {entry.name: entry.value for entry in described.get(broker, ()) if entry.value is not None}

    defaults = {key: values[name] for key, name in _BROKER_NAMES.items() if name in values}
    for name, unit_ms in _RETENTION_UNITS_MS.items():
        if name in values:
            defaults.setdefault("retention.ms", str(max(-1, int(values[name]) * unit_ms)))
    return defaults
