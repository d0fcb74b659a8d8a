"""BrokerRegistration (key 62): register a broker with the cluster.

Versions: 1 to 4. Version 2 adds log directories, v3 the previous broker epoch (KIP-966), and v4 features
whose minimum level is 0.

Errors: DUPLICATE_BROKER_REGISTRATION, INCONSISTENT_CLUSTER_ID, INVALID_REGISTRATION, UNSUPPORTED_VERSION,
NOT_CONTROLLER.

Permission: CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.broker_registration_request import BrokerRegistrationRequest
from ottla.protocol.wire.messages.broker_registration_response import BrokerRegistrationResponse
from ottla.server.core.controller.brokers.registration import RegisterBroker
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import submit


def broker_registration(
    request: BrokerRegistrationRequest, context: RequestContext
) -> Deferred[BrokerRegistrationResponse]:
    return submit(RegisterBroker(request, context.version), Operation.CLUSTER_ACTION, context)
