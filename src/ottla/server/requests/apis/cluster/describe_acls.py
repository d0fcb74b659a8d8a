"""DescribeAcls (key 29): list the access control lists that match a filter (KIP-140).

Versions: 1 to 3. Version 1 adds prefixed patterns (KIP-290), v2 the flexible encoding, and v3 the USER
resource type.

Errors: SECURITY_DISABLED if there is no authorizer.

Permission: DESCRIBE on the cluster.
"""

from itertools import groupby

from ottla.protocol.acls import Acl, AclFilter
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.describe_acls_request import DescribeAclsRequest
from ottla.protocol.wire.messages.describe_acls_response import (
    AclDescription,
    DescribeAclsResource,
    DescribeAclsResponse,
)
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import check_cluster


def describe_acls(request: DescribeAclsRequest, context: RequestContext) -> DescribeAclsResponse:
    check_cluster(Operation.DESCRIBE, context)
    if context.authorizer is None:
        raise ApiError(ErrorCode.SECURITY_DISABLED, "No Authorizer is configured on the broker")

    filter_ = AclFilter(
        request.resource_type_filter,
        request.resource_name_filter,
        request.pattern_type_filter,
        request.principal_filter,
        request.host_filter,
        request.operation,
        request.permission_type,
    )
    matching = sorted({acl for _, acl in context.image.acls.sorted_items() if filter_.matches(acl)})

    resources = [
        DescribeAclsResource(
            resource_type=resource_type,
            resource_name=resource_name,
            pattern_type=pattern_type,
            acls=[_description(acl) for acl in acls],
        )
        for (resource_type, resource_name, pattern_type), acls in groupby(matching, lambda acl: acl[:3])
    ]
    return DescribeAclsResponse(resources=resources)


def _description(acl: Acl) -> AclDescription:
    return AclDescription(
        principal=acl.principal,
        host=acl.host,
        operation=acl.operation,
        permission_type=acl.permission_type,
    )
