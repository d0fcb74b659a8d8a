"""WriteShareGroupState (key 85): let a partition leader store a share group's progress.

Versions: v1 adds the number of processed records (KIP-1226).

Errors, per partition: INVALID_REQUEST, FENCED_LEADER_EPOCH, FENCED_STATE_EPOCH, UNKNOWN_TOPIC_OR_PARTITION,
COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR.

Permission: CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.wire.messages.write_share_group_state_request import WriteShareGroupStateRequest
from ottla.protocol.wire.messages.write_share_group_state_response import (
    WriteShareGroupStateResponse,
    WriteStateResult,
)
from ottla.server.core.shares.coordinator.write import WriteState
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.share_state_requests import submit_each


def write_share_group_state(
    request: WriteShareGroupStateRequest, context: RequestContext
) -> Deferred[WriteShareGroupStateResponse]:
    return submit_each(request, context, WriteState, WriteStateResult, WriteShareGroupStateResponse)
