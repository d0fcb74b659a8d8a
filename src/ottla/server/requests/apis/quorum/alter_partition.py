"""AlterPartition (key 56): apply the ISR changes that a partition leader proposes (KIP-497).

Versions: v2 identifies topics by id, and v3 adds broker epochs (KIP-903).

Errors: STALE_BROKER_EPOCH, NOT_CONTROLLER. Per partition: UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION,
FENCED_LEADER_EPOCH, INVALID_UPDATE_VERSION, INVALID_REQUEST, INELIGIBLE_REPLICA, NEW_LEADER_ELECTED.

Permission: CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.alter_partition_request import AlterPartitionRequest
from ottla.protocol.wire.messages.alter_partition_response import AlterPartitionResponse
from ottla.server.core.controller.isr import AlterPartition
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import submit


def alter_partition(
    request: AlterPartitionRequest, context: RequestContext
) -> Deferred[AlterPartitionResponse]:
    return submit(AlterPartition(request, context.version), Operation.CLUSTER_ACTION, context)
