"""Controller registrations (KIP-919, `ControllerRegistration`)."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from ottla.protocol.uuid import Uuid
from ottla.server.core.metadata.brokers import Endpoint
from ottla.server.core.metadata.features import VersionRange
from ottla.server.core.metadata.record import ReplayError
from ottla.server.core.state_machine.maps import PersistentMap

if TYPE_CHECKING:
    from ottla.protocol.wire.messages.register_controller_record import RegisterControllerRecord
    from ottla.protocol.wire.messages.unregister_controller_record import UnregisterControllerRecord


class ControllerRegistration(NamedTuple):
    """A registered controller."""

    id: int
    incarnation_id: Uuid
    zk_migration_ready: bool
    endpoints: tuple[Endpoint, ...]
    features: PersistentMap[str, VersionRange]


ControllersImage = PersistentMap[int, ControllerRegistration]
"""All registered controllers, keyed by id."""


def register(image: ControllersImage, record: RegisterControllerRecord) -> ControllersImage:
    """Add a registration, or replace the controller's old one."""
    controller = ControllerRegistration(
        id=record.controller_id,
        incarnation_id=Uuid(record.incarnation_id),
        zk_migration_ready=record.zk_migration_ready,
        endpoints=tuple(
            Endpoint(endpoint.name, endpoint.host, endpoint.port, endpoint.security_protocol)
            for endpoint in record.end_points
        ),
        features=PersistentMap(
            (feature.name, VersionRange(feature.min_supported_version, feature.max_supported_version))
            for feature in record.features
        ),
    )
    return image.set(controller.id, controller)


def unregister(image: ControllersImage, record: UnregisterControllerRecord) -> ControllersImage:
    if record.controller_id not in image:
        raise ReplayError(record, f"controller {record.controller_id} is not registered")
    return image.remove(record.controller_id)
