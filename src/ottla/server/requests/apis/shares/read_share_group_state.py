"""ReadShareGroupState (key 84): tell a partition leader which records a share group has processed.

Versions: 0.

Errors, per partition: INVALID_REQUEST, FENCED_LEADER_EPOCH, UNKNOWN_TOPIC_OR_PARTITION,
COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR.

Permission: CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.wire.messages.read_share_group_state_request import ReadShareGroupStateRequest
from ottla.protocol.wire.messages.read_share_group_state_response import (
    ReadShareGroupStateResponse,
    ReadStateResult,
)
from ottla.server.core.shares.coordinator.read import ReadState
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.share_state_requests import submit_each


def read_share_group_state(
    request: ReadShareGroupStateRequest, context: RequestContext
) -> Deferred[ReadShareGroupStateResponse]:
    return submit_each(request, context, ReadState, ReadStateResult, ReadShareGroupStateResponse)
