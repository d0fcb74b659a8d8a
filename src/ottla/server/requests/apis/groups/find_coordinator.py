"""FindCoordinator (key 10): find the broker that coordinates a group or a transactional id.

Versions: v1 adds key types and an error message, v3 the flexible encoding, and v4 batched lookups (KIP-699).
Version 5 may return TRANSACTION_ABORTABLE (KIP-890), and v6 can find share coordinators (KIP-932).

Errors: COORDINATOR_NOT_AVAILABLE; INVALID_REQUEST for an unknown key type, or for a share coordinator key
that doesn't consist of a group, a topic id and a partition.

Permissions: DESCRIBE on the group or transactional id. Finding a share coordinator requires CLUSTER_ACTION on
the cluster.
"""

from typing import Any

from ottla.protocol.authorization import CLUSTER, Operation, Resource, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.find_coordinator_response import Coordinator, FindCoordinatorResponse
from ottla.server.core.metadata.brokers import Endpoint
from ottla.server.core.shares.partition_key import SharePartitionKey
from ottla.server.requests.context import RequestContext
from ottla.server.requests.steps import Steps, map_in_steps
from ottla.server.runtime.coordinators.coordinators import Coordinators

_MANY_FROM = 4
_SHARE_FROM = 6
_GROUP = 0
_TRANSACTION = 1
_SHARE = 2
_Found = tuple[int, Endpoint] | ErrorCode


def find_coordinator(
    request: FindCoordinatorRequest, context: RequestContext
) -> Steps[FindCoordinatorResponse]:
    if context.version < _MANY_FROM:
        return _single_key_response(_find(request.key_type, request.key, context))

    is_known = request.key_type in (_GROUP, _TRANSACTION, _SHARE)
    coordinators = yield from map_in_steps(
        lambda key: _coordinator_entry(key, _find(request.key_type, key, context), is_known),
        request.coordinator_keys,
    )
    return FindCoordinatorResponse(coordinators=coordinators)


def _find(key_type: int, key: str, context: RequestContext) -> _Found:
    if key_type == _GROUP:
        if not context.authorize_group(Operation.DESCRIBE, key):
            return ErrorCode.GROUP_AUTHORIZATION_FAILED
        return _find_leader(context.broker.groups, key, context)

    if key_type == _TRANSACTION:
        if not context.authorize(Operation.DESCRIBE, Resource(ResourceType.TRANSACTIONAL_ID, key)):
            return ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
        return _find_leader(context.broker.transactions, key, context)

    if key_type == _SHARE and context.version >= _SHARE_FROM:
        if not context.authorize(Operation.CLUSTER_ACTION, CLUSTER):
            return ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        try:
            SharePartitionKey.parse(key)
        except ValueError:
            return ErrorCode.INVALID_REQUEST
        return _find_leader(context.broker.shares, key, context)

    return ErrorCode.INVALID_REQUEST


def _find_leader(coordinators: Coordinators[Any], key: str, context: RequestContext) -> _Found:
    """Return the leader of the partition that owns `key`, creating the internal topic if necessary."""
    index = coordinators.partition_for(key)
    image = context.image
    if index is None:
        context.broker.auto_creation.create([coordinators.topic])
        return ErrorCode.COORDINATOR_NOT_AVAILABLE

    partition = image.topics.partition(coordinators.topic, index)
    leader = None if partition is None else image.brokers.get(partition.leader)
    endpoint = None if leader is None or leader.fenced else leader.endpoint(context.listener.name)
    if leader is None or endpoint is None:
        return ErrorCode.COORDINATOR_NOT_AVAILABLE
    return leader.id, endpoint


def _single_key_response(found: _Found) -> FindCoordinatorResponse:
    if isinstance(found, ErrorCode):
        return FindCoordinatorResponse(
            error_code=found, error_message=found.text, node_id=-1, host="", port=-1
        )

    node_id, endpoint = found
    return FindCoordinatorResponse(
        error_message=ErrorCode.NONE.text, node_id=node_id, host=endpoint.host, port=endpoint.port
    )


def _coordinator_entry(key: str, found: _Found, is_known: bool) -> Coordinator:
    if isinstance(found, ErrorCode):
        # As in Kafka, only errors that apply to every key include a message.
        concerns_all = not is_known or found is ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        message = found.text if concerns_all else ""
        return Coordinator(key=key, error_code=found, error_message=message, node_id=-1, host="", port=-1)

    node_id, endpoint = found
    return Coordinator(key=key, node_id=node_id, host=endpoint.host, port=endpoint.port)
