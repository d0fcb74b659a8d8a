"""ElectLeaders (key 43): elect preferred leaders, or unclean ones at the risk of data loss (KIP-460).

Versions: v1 adds the election type and a top-level error, and v2 the flexible encoding.

Errors: NOT_CONTROLLER. Per partition: ELECTION_NOT_NEEDED, PREFERRED_LEADER_NOT_AVAILABLE,
ELIGIBLE_LEADERS_NOT_AVAILABLE, UNKNOWN_TOPIC_OR_PARTITION.

Permission: ALTER on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.elect_leaders_request import ElectLeadersRequest
from ottla.protocol.wire.messages.elect_leaders_response import ElectLeadersResponse
from ottla.server.core.controller.leadership.elections import ElectLeaders
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import submit

FORWARDED_BY = "pipeline"


def elect_leaders(request: ElectLeadersRequest, context: RequestContext) -> Deferred[ElectLeadersResponse]:
    return submit(ElectLeaders(request, context.version), Operation.ALTER, context)
