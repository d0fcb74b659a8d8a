"""Vote (key 52): ask a replica for its vote in a quorum election.

Versions: 0 to 2. Version 1 adds directory ids (KIP-853), and v2 pre-votes (KIP-996).

Errors: INCONSISTENT_CLUSTER_ID, INVALID_REQUEST, FENCED_LEADER_EPOCH, INVALID_VOTER_KEY.

Permission: CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.vote_request import VoteRequest
from ottla.protocol.wire.messages.vote_response import VoteResponse
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import check_cluster


def vote(request: VoteRequest, context: RequestContext) -> Deferred[VoteResponse]:
    check_cluster(Operation.CLUSTER_ACTION, context)
    return context.controller.handle_request(request, context.version, context.listener.name)
