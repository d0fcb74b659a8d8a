"""BeginQuorumEpoch (key 53): announce a new quorum leader.

Versions: 0 and 1. Version 1 adds directory ids and endpoints (KIP-853).

Errors: INCONSISTENT_CLUSTER_ID, INVALID_REQUEST, FENCED_LEADER_EPOCH, INVALID_VOTER_KEY.

Permission: CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.begin_quorum_epoch_request import BeginQuorumEpochRequest
from ottla.protocol.wire.messages.begin_quorum_epoch_response import BeginQuorumEpochResponse
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import check_cluster


def begin_quorum_epoch(
    request: BeginQuorumEpochRequest, context: RequestContext
) -> Deferred[BeginQuorumEpochResponse]:
    check_cluster(Operation.CLUSTER_ACTION, context)
    return context.controller.handle_request(request, context.version, context.listener.name)
