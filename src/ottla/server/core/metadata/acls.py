"""The cluster's access control entries, keyed by id (KIP-801)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ottla.protocol.acls import Acl
from ottla.protocol.uuid import Uuid, format_uuid
from ottla.server.core.metadata.record import ReplayError
from ottla.server.core.state_machine.maps import PersistentMap

if TYPE_CHECKING:
    from ottla.protocol.wire.messages.access_control_entry_record import AccessControlEntryRecord
    from ottla.protocol.wire.messages.remove_access_control_entry_record import RemoveAccessControlEntryRecord


AclsImage = PersistentMap[Uuid, Acl]


def add_acl(image: AclsImage, record: AccessControlEntryRecord) -> AclsImage:
    acl = Acl(
        record.resource_type,
        record.resource_name,
        record.pattern_type,
        record.principal,
        record.host,
        record.operation,
        record.permission_type,
    )
    return image.set(Uuid(record.id), acl)


def remove_acl(image: AclsImage, record: RemoveAccessControlEntryRecord) -> AclsImage:
    acl_id = Uuid(record.id)
    if acl_id not in image:
        raise ReplayError(record, f"there is no ACL with id {format_uuid(acl_id)}")
    return image.remove(acl_id)
