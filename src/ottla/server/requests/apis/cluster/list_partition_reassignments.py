"""ListPartitionReassignments (key 46): list the reassignments in progress (KIP-455).

Versions: 0.

Errors: NOT_CONTROLLER.

Permission: DESCRIBE on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.list_partition_reassignments_request import (
    ListPartitionReassignmentsRequest,
)
from ottla.protocol.wire.messages.list_partition_reassignments_response import (
    ListPartitionReassignmentsResponse,
)
from ottla.server.core.controller.topics.reassignments import ListPartitionReassignments
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import submit

FORWARDED_BY = "pipeline"


def list_partition_reassignments(
    request: ListPartitionReassignmentsRequest, context: RequestContext
) -> Deferred[ListPartitionReassignmentsResponse]:
    return submit(ListPartitionReassignments(request), Operation.DESCRIBE, context)
