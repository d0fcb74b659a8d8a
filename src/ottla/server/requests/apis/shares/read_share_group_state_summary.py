"""ReadShareGroupStateSummary (key 87): read a share group's start offset for a partition (KIP-932).

Versions: v1 adds the number of processed records (KIP-1226).

Errors, per partition: INVALID_REQUEST, UNKNOWN_TOPIC_OR_PARTITION, COORDINATOR_LOAD_IN_PROGRESS,
COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR.

Permission: CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.wire.messages.read_share_group_state_summary_request import (
    ReadShareGroupStateSummaryRequest,
)
from ottla.protocol.wire.messages.read_share_group_state_summary_response import (
    ReadShareGroupStateSummaryResponse,
    ReadStateSummaryResult,
)
from ottla.server.core.shares.coordinator.summary import ReadSummary
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.share_state_requests import submit_each


def read_share_group_state_summary(
    request: ReadShareGroupStateSummaryRequest, context: RequestContext
) -> Deferred[ReadShareGroupStateSummaryResponse]:
    return submit_each(
        request, context, ReadSummary, ReadStateSummaryResult, ReadShareGroupStateSummaryResponse
    )
