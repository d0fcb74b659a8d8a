"""UpdateRaftVoter (key 82): update a voter's endpoints and supported versions (KIP-853).

Versions: 0.

Errors: INCONSISTENT_CLUSTER_ID, FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH, NOT_LEADER_OR_FOLLOWER,
BROKER_NOT_AVAILABLE, INVALID_REQUEST, VOTER_NOT_FOUND, REQUEST_TIMED_OUT.

Permission: CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.update_raft_voter_request import UpdateRaftVoterRequest
from ottla.protocol.wire.messages.update_raft_voter_response import UpdateRaftVoterResponse
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import check_cluster


def update_raft_voter(
    request: UpdateRaftVoterRequest, context: RequestContext
) -> Deferred[UpdateRaftVoterResponse]:
    check_cluster(Operation.CLUSTER_ACTION, context)
    return context.controller.handle_request(request, context.version, context.listener.name)
