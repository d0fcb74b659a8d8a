"""CreateAcls (30) and DeleteAcls (31): change the access control lists (`AclControlManager`)."""

from collections.abc import Mapping
from typing import Final, NamedTuple

from ottla.protocol.acls import (
    OPERATION_NAMES,
    PATTERN_TYPE_NAMES,
    PERMISSION_TYPE_NAMES,
    RESOURCE_TYPE_NAMES,
    WILDCARD,
    Acl,
    AclFilter,
)
from ottla.protocol.authorization import CLUSTER, ResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.messages.access_control_entry_record import AccessControlEntryRecord
from ottla.protocol.wire.messages.create_acls_request import AclCreation, CreateAclsRequest
from ottla.protocol.wire.messages.create_acls_response import AclCreationResult, CreateAclsResponse
from ottla.protocol.wire.messages.delete_acls_request import DeleteAclsFilter, DeleteAclsRequest
from ottla.protocol.wire.messages.delete_acls_response import (
    DeleteAclsFilterResult,
    DeleteAclsMatchingAcl,
    DeleteAclsResponse,
)
from ottla.protocol.wire.messages.remove_access_control_entry_record import RemoveAccessControlEntryRecord
from ottla.server.core.controller.context import (
    RECORDS_MAX,
    ControllerContext,
    check_record_limit,
    message_of,
)
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.ip_ranges import parse_ip_range
from ottla.server.core.metadata.record import MetadataRecord

_UNKNOWN: Final = "UNKNOWN"
_ONLY_IN_FILTERS: Final = ("ANY", "MATCH")


class CreateAcls(NamedTuple):
    """Add ACLs, skipping any that already exist."""

    request: CreateAclsRequest

    def decide(self, context: ControllerContext) -> CreateAclsResponse:
        existing = {acl for _, acl in context.image.acls.sorted_items()}
        records: list[MetadataRecord] = []
        results: list[AclCreationResult] = []

        for creation in self.request.creations:
            acl = _parse_acl(creation)
            try:
                _check(acl, context.level)
            except ApiError as error:
                results.append(_creation_result(error))
                continue

            if acl not in existing:
                existing.add(acl)
                record = AccessControlEntryRecord(id=context.entropy.uuid(), **acl._asdict())
                records.append(MetadataRecord(record, 0))
            results.append(AclCreationResult())

        context.write(*check_record_limit(records))
        return CreateAclsResponse(results=results)

    def refused(self, error: ApiError) -> CreateAclsResponse:
        return CreateAclsResponse(results=[_creation_result(error) for _ in self.request.creations])


class DeleteAcls(NamedTuple):
    """Remove all ACLs that match a filter."""

    request: DeleteAclsRequest

    def decide(self, context: ControllerContext) -> DeleteAclsResponse:
        acls = context.image.acls.sorted_items(order=lambda item: item[1])
        removed: dict[Uuid, Acl] = {}
        results: list[DeleteAclsFilterResult] = []

        for requested in self.request.filters:
            try:
                filter_ = _parse_filter(requested)
            except ApiError as error:
                results.append(_deletion_result(error))
                continue

            matching = {acl_id: acl for acl_id, acl in acls if filter_.matches(acl)}
            removed |= matching
            if len(removed) > RECORDS_MAX:
                reason = f"Cannot remove more than {RECORDS_MAX} acls in a single delete operation."
                raise ApiError(ErrorCode.INVALID_REQUEST, reason)

            deleted = [
                DeleteAclsMatchingAcl(error_message=None, **acl._asdict()) for acl in matching.values()
            ]
            results.append(DeleteAclsFilterResult(error_message=None, matching_acls=deleted))

        context.write(*(MetadataRecord(RemoveAccessControlEntryRecord(id=acl_id), 0) for acl_id in removed))
        return DeleteAclsResponse(filter_results=results)

    def refused(self, error: ApiError) -> DeleteAclsResponse:
        return DeleteAclsResponse(filter_results=[_deletion_result(error) for _ in self.request.filters])


def _parse_acl(creation: AclCreation) -> Acl:
    return Acl(
        creation.resource_type,
        creation.resource_name,
        creation.resource_pattern_type,
        creation.principal,
        creation.host,
        creation.operation,
        creation.permission_type,
    )


def _check(acl: Acl, level: int) -> None:
    """Raise ApiError if the ACL is not valid."""
    if acl.resource_type == ResourceType.CLUSTER and acl.resource_name != CLUSTER.name:
        raise _invalid(f"The only valid name for the CLUSTER resource is {CLUSTER.name}")
    if not acl.resource_name:
        raise _invalid("Invalid empty resource name")

    for field, name in _enum_names(acl).items():
        if name == _UNKNOWN or name in _ONLY_IN_FILTERS:
            raise _invalid(f"Invalid {field} {name}")
    if ":" not in acl.principal:
        raise _invalid(
            f"Could not parse principal from `{acl.principal}` (no colon is present separating the principal "
            "type from the principal name)"
        )
    _check_host(acl.host, level)


def _check_host(host: str, level: int) -> None:
    if not host:
        raise _invalid("Host pattern cannot be null or empty")
    if host == WILDCARD or "/" not in host:
        return

    if level < metadata_version.CIDR_ACLS:
        version = metadata_version.NAMES[metadata_version.CIDR_ACLS]
        raise ApiError(
            ErrorCode.UNSUPPORTED_VERSION,
            f"CIDR-based ACL host patterns require metadata version {version} or higher.",
        )
    try:
        parse_ip_range(host)
    except ValueError as error:
        raise _invalid(f"Invalid CIDR notation '{host}': {error}") from None


def _parse_filter(requested: DeleteAclsFilter) -> AclFilter:
    """Parse a filter from a request. Raises ApiError if it uses an enum value unknown to Kafka."""
    filter_ = AclFilter(
        requested.resource_type_filter,
        requested.resource_name_filter,
        requested.pattern_type_filter,
        requested.principal_filter,
        requested.host_filter,
        requested.operation,
        requested.permission_type,
    )

    names = _enum_names(filter_)
    if _UNKNOWN in (names["resourceType"], names["patternType"]):
        raise _invalid("Unknown patternFilter.")
    if _UNKNOWN in names.values():
        raise _invalid("Unknown entryFilter.")
    return filter_


def _enum_names(acl: Acl | AclFilter) -> Mapping[str, str]:
    """Return the names of an ACL's enum values, keyed by field name."""
    return {
        "resourceType": RESOURCE_TYPE_NAMES.get(acl.resource_type, _UNKNOWN),
        "patternType": PATTERN_TYPE_NAMES.get(acl.pattern_type, _UNKNOWN),
        "operation": OPERATION_NAMES.get(acl.operation, _UNKNOWN),
        "permissionType": PERMISSION_TYPE_NAMES.get(acl.permission_type, _UNKNOWN),
    }


def _invalid(reason: str) -> ApiError:
    return ApiError(ErrorCode.INVALID_REQUEST, reason)


def _creation_result(error: ApiError) -> AclCreationResult:
    return AclCreationResult(error_code=error.code, error_message=message_of(error))


def _deletion_result(error: ApiError) -> DeleteAclsFilterResult:
    return DeleteAclsFilterResult(error_code=error.code, error_message=message_of(error))
