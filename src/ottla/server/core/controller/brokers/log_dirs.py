"""Log directories that a broker reports as failed or cordoned (KIP-858, KIP-1066)."""

from collections.abc import Sequence

from ottla.server.core.controller.brokers.failover import moves_from
from ottla.server.core.controller.brokers.registration_change import registration_change
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.brokers import BrokerRegistration
from ottla.server.core.metadata.record import MetadataRecord


def offline_directory_records(
    context: ControllerContext, broker: BrokerRegistration, offline: Sequence[bytes]
) -> list[MetadataRecord]:
    """Return the records for failed directories: one pass of partition moves, then the broker update."""
    failed = [directory for directory in broker.directories if directory in offline]
    if not failed or context.level < metadata_version.DIRECTORY_ASSIGNMENT:
        return []
    online = [directory for directory in broker.directories if directory not in offline]
    return [*moves_from(context, broker.id, failed), registration_change(broker, log_dirs=online)]


def cordoned_directories(
    context: ControllerContext, broker: BrokerRegistration, cordoned: Sequence[bytes] | None
) -> list[MetadataRecord]:
    """Return a registration change record if the set of cordoned directories has changed.

    `cordoned` is None if the broker does not know its cordoned directories yet.
    """
    if cordoned is None or context.level < metadata_version.CORDONED_LOG_DIRS:
        return []
    if broker.cordoned_directories is not None and set(broker.cordoned_directories) == set(cordoned):
        return []
    return [registration_change(broker, cordoned_log_dirs=cordoned)]
