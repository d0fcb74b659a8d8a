"""Finds the coordinator of a group, a transactional id or a share partition."""

from ottla.client.core.call import ANYONE, Call, Coordinator, raise_error
from ottla.client.core.cluster_view import NodeAddress
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.find_coordinator_response import FindCoordinatorResponse

_RETRIABLE = (ErrorCode.COORDINATOR_NOT_AVAILABLE, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)


def find_coordinator(wanted: Coordinator) -> Call[NodeAddress]:
    """Build a call that looks up the coordinator's address."""
    request = FindCoordinatorRequest(key_type=wanted.kind, coordinator_keys=[wanted.key])
    return Call("findCoordinator", ANYONE, request, _read_coordinator)


def _read_coordinator(response: FindCoordinatorResponse) -> NodeAddress:
    coordinator = response.coordinators[0]
    raise_error(coordinator.error_code, coordinator.error_message, retriable=_RETRIABLE)
    return NodeAddress(coordinator.node_id, coordinator.host, coordinator.port)
