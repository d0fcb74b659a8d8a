"""RemoveRaftVoter (key 81): remove a controller from the quorum's voters (KIP-853).

Errors: UNSUPPORTED_VERSION (while kraft.version is 0), VOTER_NOT_FOUND, INVALID_REQUEST, REQUEST_TIMED_OUT,
INCONSISTENT_CLUSTER_ID, NOT_LEADER_OR_FOLLOWER, BROKER_NOT_AVAILABLE.

Permission: ALTER on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.remove_raft_voter_request import RemoveRaftVoterRequest
from ottla.protocol.wire.messages.remove_raft_voter_response import RemoveRaftVoterResponse
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import check_cluster

FORWARDED_BY = "pipeline"


def remove_raft_voter(
    request: RemoveRaftVoterRequest, context: RequestContext
) -> Deferred[RemoveRaftVoterResponse]:
    check_cluster(Operation.ALTER, context)
    return context.controller.handle_request(request, context.version, context.listener.name)
