"""FetchSnapshot (key 59): read part of a metadata snapshot, for a replica that needs it (KIP-630).

Versions: 0 and 1. Version 1 adds the voter's directory id.

Errors: INCONSISTENT_CLUSTER_ID, INVALID_REQUEST. Per partition: UNKNOWN_TOPIC_OR_PARTITION,
FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH, NOT_LEADER_OR_FOLLOWER, BROKER_NOT_AVAILABLE, SNAPSHOT_NOT_FOUND,
POSITION_OUT_OF_RANGE.

Permission: CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.wire.messages.fetch_snapshot_request import FetchSnapshotRequest
from ottla.protocol.wire.messages.fetch_snapshot_response import FetchSnapshotResponse
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import check_cluster


def fetch_snapshot(request: FetchSnapshotRequest, context: RequestContext) -> Deferred[FetchSnapshotResponse]:
    check_cluster(Operation.CLUSTER_ACTION, context)
    return context.controller.handle_request(request, context.version, context.listener.name)
