"""AddRaftVoter (key 80): add a controller to the quorum as a voter (KIP-853).

Versions: v1 can respond before the change is committed.

Errors: UNSUPPORTED_VERSION (while kraft.version is 0), DUPLICATE_VOTER, INVALID_REQUEST, REQUEST_TIMED_OUT,
INCONSISTENT_CLUSTER_ID, NOT_LEADER_OR_FOLLOWER, BROKER_NOT_AVAILABLE.

Permission: ALTER on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.add_raft_voter_request import AddRaftVoterRequest
from ottla.protocol.wire.messages.add_raft_voter_response import AddRaftVoterResponse
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import check_cluster

FORWARDED_BY = "pipeline"


def add_raft_voter(request: AddRaftVoterRequest, context: RequestContext) -> Deferred[AddRaftVoterResponse]:
    check_cluster(Operation.ALTER, context)
    return context.controller.handle_request(request, context.version, context.listener.name)
