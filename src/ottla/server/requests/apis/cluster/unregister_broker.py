"""UnregisterBroker (key 64): unregister a broker that has been permanently removed (KIP-631).

Versions: 0.

Errors: BROKER_ID_NOT_REGISTERED, NOT_CONTROLLER.

Permission: ALTER on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.unregister_broker_request import UnregisterBrokerRequest
from ottla.protocol.wire.messages.unregister_broker_response import UnregisterBrokerResponse
from ottla.server.core.controller.brokers.registration import UnregisterBroker
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import submit

FORWARDED_BY = "pipeline"


def unregister_broker(
    request: UnregisterBrokerRequest, context: RequestContext
) -> Deferred[UnregisterBrokerResponse]:
    return submit(UnregisterBroker(request.broker_id), Operation.ALTER, context)
