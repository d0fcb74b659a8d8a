"""DeleteAcls (key 31): remove all access control lists that match a filter (KIP-140).

Versions: 1 to 3. Version 1 adds prefixed patterns (KIP-290), v2 the flexible encoding, and v3 the USER
resource type.

Errors, per filter: INVALID_REQUEST; NOT_CONTROLLER; SECURITY_DISABLED if there is no authorizer.

Permission: ALTER on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.delete_acls_request import DeleteAclsRequest
from ottla.protocol.wire.messages.delete_acls_response import DeleteAclsResponse
from ottla.server.core.controller.security.acls import DeleteAcls
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import no_authorizer_error, submit

FORWARDED_BY = "pipeline"


def delete_acls(request: DeleteAclsRequest, context: RequestContext) -> Deferred[DeleteAclsResponse]:
    command = DeleteAcls(request)
    if context.authorizer is None:
        return settled_deferred(command.refused(no_authorizer_error()))
    return submit(command, Operation.ALTER, context)
