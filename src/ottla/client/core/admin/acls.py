"""Describes, creates and deletes access control lists (KIP-140)."""

from collections.abc import Sequence

from ottla.client.core.call import ANYONE, Call, raise_error
from ottla.protocol.acls import Acl, AclFilter
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.create_acls_request import AclCreation, CreateAclsRequest
from ottla.protocol.wire.messages.create_acls_response import CreateAclsResponse
from ottla.protocol.wire.messages.delete_acls_request import DeleteAclsFilter, DeleteAclsRequest
from ottla.protocol.wire.messages.delete_acls_response import DeleteAclsResponse
from ottla.protocol.wire.messages.describe_acls_request import DescribeAclsRequest
from ottla.protocol.wire.messages.describe_acls_response import DescribeAclsResponse


def describe_acls(wanted: AclFilter) -> Call[list[Acl]]:
    """List the ACLs that match a filter. Java: `Admin.describeAcls`."""
    request = DescribeAclsRequest(
        resource_type_filter=wanted.resource_type,
        resource_name_filter=wanted.resource_name,
        pattern_type_filter=wanted.pattern_type,
        principal_filter=wanted.principal,
        host_filter=wanted.host,
        operation=wanted.operation,
        permission_type=wanted.permission_type,
    )
    return Call("describeAcls", ANYONE, request, _read_acls)


def _read_acls(response: DescribeAclsResponse) -> list[Acl]:
    raise_error(response.error_code, response.error_message)
    return [
        Acl(
            resource.resource_type,
            resource.resource_name,
            resource.pattern_type,
            acl.principal,
            acl.host,
            acl.operation,
            acl.permission_type,
        )
        for resource in response.resources
        for acl in resource.acls
    ]


def create_acls(acls: Sequence[Acl]) -> Call[None]:
    """Create ACLs. If some ACLs are rejected, the rest are still created and the first error is raised.

    Java: `Admin.createAcls`.

    Example:
        ```
        topic = ResourceType.TOPIC, "vitals", PatternType.LITERAL
        await admin.create_acls([Acl(*topic, "User:ana", "*", Operation.READ, PermissionType.ALLOW)])
        ```
    """
    creations = [
        AclCreation(
            resource_type=acl.resource_type,
            resource_name=acl.resource_name,
            resource_pattern_type=acl.pattern_type,
            principal=acl.principal,
            host=acl.host,
            operation=acl.operation,
            permission_type=acl.permission_type,
        )
        for acl in acls
    ]
    return Call("createAcls", ANYONE, CreateAclsRequest(creations=creations), _check_created)


def _check_created(response: CreateAclsResponse) -> None:
    for result in response.results:
        raise_error(result.error_code, result.error_message, retriable=(ErrorCode.NOT_CONTROLLER,))


def delete_acls(filters: Sequence[AclFilter]) -> Call[int]:
    """Delete all ACLs that match one of the filters, and return how many were deleted.

    Java: `Admin.deleteAcls`.
    """
    requested = [
        DeleteAclsFilter(
            resource_type_filter=wanted.resource_type,
            resource_name_filter=wanted.resource_name,
            pattern_type_filter=wanted.pattern_type,
            principal_filter=wanted.principal,
            host_filter=wanted.host,
            operation=wanted.operation,
            permission_type=wanted.permission_type,
        )
        for wanted in filters
    ]
    return Call("deleteAcls", ANYONE, DeleteAclsRequest(filters=requested), _read_deleted_count)


def _read_deleted_count(response: DeleteAclsResponse) -> int:
    for result in response.filter_results:
        raise_error(result.error_code, result.error_message, retriable=(ErrorCode.NOT_CONTROLLER,))
    return sum(len(result.matching_acls) for result in response.filter_results)
