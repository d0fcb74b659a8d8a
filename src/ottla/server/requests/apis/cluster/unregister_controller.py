"""UnregisterController (key 94): unregister a controller that has been permanently removed.

Versions: 0.

Errors: CONTROLLER_ID_NOT_REGISTERED; NOT_CONTROLLER; INVALID_REQUEST if the target is the active controller;
UNSUPPORTED_VERSION while metadata.version is below 4.4-IV2.

Permission: ALTER on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.unregister_controller_request import UnregisterControllerRequest
from ottla.protocol.wire.messages.unregister_controller_response import UnregisterControllerResponse
from ottla.server.core.controller.controllers import UnregisterController
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import submit

FORWARDED_BY = "pipeline"


def unregister_controller(
    request: UnregisterControllerRequest, context: RequestContext
) -> Deferred[UnregisterControllerResponse]:
    return submit(UnregisterController(request.controller_id), Operation.ALTER, context)
