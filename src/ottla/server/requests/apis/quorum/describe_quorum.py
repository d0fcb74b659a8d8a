"""DescribeQuorum (key 55): describe the metadata quorum's leader and replicas (KIP-595).

Versions: 0 to 2. Version 1 adds fetch times (KIP-836), and v2 directory ids and endpoints (KIP-853).

Errors, per partition: NOT_LEADER_OR_FOLLOWER, UNKNOWN_TOPIC_OR_PARTITION.

Permission: DESCRIBE on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.describe_quorum_request import DescribeQuorumRequest
from ottla.protocol.wire.messages.describe_quorum_response import DescribeQuorumResponse
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import check_cluster

FORWARDED_BY = "pipeline"


def describe_quorum(
    request: DescribeQuorumRequest, context: RequestContext
) -> Deferred[DescribeQuorumResponse]:
    check_cluster(Operation.DESCRIBE, context)
    return context.controller.handle_request(request, context.version, context.listener.name)
