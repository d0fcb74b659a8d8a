"""CreateAcls (key 30): add access control lists (KIP-140).

Versions: 1 to 3. Version 1 adds prefixed patterns (KIP-290), v2 the flexible encoding, and v3 the USER
resource type.

Errors, per ACL: INVALID_REQUEST; NOT_CONTROLLER; UNSUPPORTED_VERSION for address ranges before
metadata.version 4.4; SECURITY_DISABLED if there is no authorizer.

Permission: ALTER on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.create_acls_request import CreateAclsRequest
from ottla.protocol.wire.messages.create_acls_response import CreateAclsResponse
from ottla.server.core.controller.security.acls import CreateAcls
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import no_authorizer_error, submit

FORWARDED_BY = "pipeline"


def create_acls(request: CreateAclsRequest, context: RequestContext) -> Deferred[CreateAclsResponse]:
    command = CreateAcls(request)
    if context.authorizer is None:
        return settled_deferred(command.refused(no_authorizer_error()))
    return submit(command, Operation.ALTER, context)
