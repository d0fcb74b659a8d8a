"""AllocateProducerIds (key 67): allocate a block of producer ids to a broker (KIP-730).

Versions: 0.

Errors: STALE_BROKER_EPOCH, NOT_CONTROLLER.

Permission: CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.allocate_producer_ids_request import AllocateProducerIdsRequest
from ottla.protocol.wire.messages.allocate_producer_ids_response import AllocateProducerIdsResponse
from ottla.server.core.controller.producer_ids import AllocateProducerIds
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import submit


def allocate_producer_ids(
    request: AllocateProducerIdsRequest, context: RequestContext
) -> Deferred[AllocateProducerIdsResponse]:
    return submit(AllocateProducerIds(request), Operation.CLUSTER_ACTION, context)
