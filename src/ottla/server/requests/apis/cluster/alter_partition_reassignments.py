"""AlterPartitionReassignments (key 45): move replicas to other brokers, or cancel a move (KIP-455).

Versions: 0 and 1. In version 1, a request can forbid changes to the replication factor (KIP-860).

Errors: NOT_CONTROLLER. Per partition: INVALID_REPLICA_ASSIGNMENT, INVALID_REPLICATION_FACTOR,
NO_REASSIGNMENT_IN_PROGRESS, UNKNOWN_TOPIC_OR_PARTITION.

Permission: ALTER on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.alter_partition_reassignments_request import (
    AlterPartitionReassignmentsRequest,
)
from ottla.protocol.wire.messages.alter_partition_reassignments_response import (
    AlterPartitionReassignmentsResponse,
)
from ottla.server.core.controller.topics.reassignments import AlterPartitionReassignments
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import submit

FORWARDED_BY = "pipeline"


def alter_partition_reassignments(
    request: AlterPartitionReassignmentsRequest, context: RequestContext
) -> Deferred[AlterPartitionReassignmentsResponse]:
    return submit(AlterPartitionReassignments(request), Operation.ALTER, context)
