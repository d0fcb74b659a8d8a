"""InitializeShareGroupState (key 83): set a share group's start offset for a partition (KIP-932).

Versions: 0.

Errors, per partition: INVALID_REQUEST, FENCED_STATE_EPOCH, UNKNOWN_TOPIC_OR_PARTITION,
COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR.

Permission: CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.wire.messages.initialize_share_group_state_request import InitializeShareGroupStateRequest
from ottla.protocol.wire.messages.initialize_share_group_state_response import (
    InitializeShareGroupStateResponse,
    InitializeStateResult,
)
from ottla.server.core.shares.coordinator.initialize import InitializeState
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.share_state_requests import submit_each


def initialize_share_group_state(
    request: InitializeShareGroupStateRequest, context: RequestContext
) -> Deferred[InitializeShareGroupStateResponse]:
    return submit_each(
        request, context, InitializeState, InitializeStateResult, InitializeShareGroupStateResponse
    )
