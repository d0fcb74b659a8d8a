"""EndQuorumEpoch (key 54): announce that the quorum leader is resigning.

Versions: 0 and 1. Version 1 adds directory ids and endpoints (KIP-853).

Errors: INCONSISTENT_CLUSTER_ID, INVALID_REQUEST, FENCED_LEADER_EPOCH.

Permission: CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.end_quorum_epoch_request import EndQuorumEpochRequest
from ottla.protocol.wire.messages.end_quorum_epoch_response import EndQuorumEpochResponse
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import check_cluster


def end_quorum_epoch(
    request: EndQuorumEpochRequest, context: RequestContext
) -> Deferred[EndQuorumEpochResponse]:
    check_cluster(Operation.CLUSTER_ACTION, context)
    return context.controller.handle_request(request, context.version, context.listener.name)
