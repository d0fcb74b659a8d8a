"""AssignReplicasToDirs (key 73): record which log directories a broker's replicas are in (KIP-858).

Versions: 0.

Errors: STALE_BROKER_EPOCH, UNSUPPORTED_VERSION, NOT_CONTROLLER. Per partition: UNKNOWN_TOPIC_ID,
UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER.

Permission: CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.assign_replicas_to_dirs_request import AssignReplicasToDirsRequest
from ottla.protocol.wire.messages.assign_replicas_to_dirs_response import AssignReplicasToDirsResponse
from ottla.server.core.controller.brokers.directories import AssignReplicasToDirs
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import submit


def assign_replicas_to_dirs(
    request: AssignReplicasToDirsRequest, context: RequestContext
) -> Deferred[AssignReplicasToDirsResponse]:
    return submit(AssignReplicasToDirs(request), Operation.CLUSTER_ACTION, context)
