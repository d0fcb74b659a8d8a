"""ControllerRegistration (key 70): register a controller with the active controller (KIP-919).

Versions: 0.

Errors: NOT_CONTROLLER, UNSUPPORTED_VERSION.

Permission: CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.controller_registration_request import ControllerRegistrationRequest
from ottla.protocol.wire.messages.controller_registration_response import ControllerRegistrationResponse
from ottla.server.core.controller.controllers import RegisterController
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import submit


def controller_registration(
    request: ControllerRegistrationRequest, context: RequestContext
) -> Deferred[ControllerRegistrationResponse]:
    return submit(RegisterController(request), Operation.CLUSTER_ACTION, context)
