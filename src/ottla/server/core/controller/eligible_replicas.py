"""Prepares a cluster for eligible leader replicas (KIP-966, `maybeGenerateElrSafetyRecords`).

The ELR depends on `min.insync.replicas`, so all nodes must use the same value. The active controller copies
the value from its configuration file into the log, and removes any per-broker overrides.
"""

from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.wire.messages.config_record import ConfigRecord
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.controller.topic_configs import MIN_INSYNC_REPLICAS
from ottla.server.core.metadata.configs import ALL_BROKERS
from ottla.server.core.metadata.record import MetadataRecord


def uniform_min_isr_records(context: ControllerContext) -> list[MetadataRecord]:
    """Return the records needed to make all nodes use the same `min.insync.replicas`."""
    configs = context.image.configs
    records = list[MetadataRecord]()
    if configs.get(ALL_BROKERS).get(MIN_INSYNC_REPLICAS) is None:
        records.append(_value(ALL_BROKERS.name, str(context.config.min_insync_replicas)))

    for broker in context.image.brokers.sorted():
        overrides = configs.get(ConfigResource(ConfigResourceType.BROKER, str(broker.id)))
        if overrides.get(MIN_INSYNC_REPLICAS) is not None:
            records.append(_value(str(broker.id), None))
    return records


def _value(broker: str, value: str | None) -> MetadataRecord:
    record = ConfigRecord(
        resource_type=ConfigResourceType.BROKER, resource_name=broker, name=MIN_INSYNC_REPLICAS, value=value
    )
    return MetadataRecord(record, 0)
