"""DeleteShareGroupState (key 86): delete a share group's state for a partition (KIP-932).

Versions: 0.

Errors, per partition: INVALID_REQUEST, UNKNOWN_TOPIC_OR_PARTITION, COORDINATOR_LOAD_IN_PROGRESS,
COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR.

Permission: CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.wire.messages.delete_share_group_state_request import DeleteShareGroupStateRequest
from ottla.protocol.wire.messages.delete_share_group_state_response import (
    DeleteShareGroupStateResponse,
    DeleteStateResult,
)
from ottla.server.core.shares.coordinator.delete import DeleteState
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.share_state_requests import submit_each


def delete_share_group_state(
    request: DeleteShareGroupStateRequest, context: RequestContext
) -> Deferred[DeleteShareGroupStateResponse]:
    return submit_each(request, context, DeleteState, DeleteStateResult, DeleteShareGroupStateResponse)
