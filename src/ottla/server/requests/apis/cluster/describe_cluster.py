"""DescribeCluster (key 60): list the brokers or, on controller listeners, the controllers (KIP-700).

Versions: v1 adds the endpoint type (KIP-919), and v2 can include fenced brokers (KIP-1073).

Errors: MISMATCHED_ENDPOINT_TYPE (INVALID_REQUEST in version 0), UNSUPPORTED_ENDPOINT_TYPE.

Permission: a broker requires none, and a controller requires ALTER on the cluster.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.describe_cluster_request import DescribeClusterRequest
from ottla.protocol.wire.messages.describe_cluster_response import (
    DescribeClusterBroker,
    DescribeClusterResponse,
)
from ottla.server.requests.context import RequestContext
from ottla.server.requests.metadata_view import controller_for_clients
from ottla.server.requests.permissions import NOT_REQUESTED, check_cluster, cluster_operations

_TYPES = {1: "BROKER", 2: "CONTROLLER"}


def describe_cluster(request: DescribeClusterRequest, context: RequestContext) -> DescribeClusterResponse:
    if context.listener.kind == "controller":
        check_cluster(Operation.ALTER, context)

    own_type = 1 if context.listener.kind == "broker" else 2
    _check_type(request.endpoint_type, own_type, context.version)

    nodes = _brokers(request, context) if own_type == 1 else _controllers(context)
    return DescribeClusterResponse(
        endpoint_type=own_type,
        cluster_id=context.cluster_id,
        controller_id=_controller_id(context, nodes),
        brokers=nodes,
        cluster_authorized_operations=(
            cluster_operations(context) if request.include_cluster_authorized_operations else NOT_REQUESTED
        ),
    )


def _check_type(requested: int, own_type: int, version: int) -> None:
    if requested == own_type:
        return
    if requested not in _TYPES:
        raise ApiError(ErrorCode.UNSUPPORTED_ENDPOINT_TYPE, f"Unsupported endpoint type {requested}")
    raise ApiError(
        ErrorCode.MISMATCHED_ENDPOINT_TYPE if version else ErrorCode.INVALID_REQUEST,
        f"The request was sent to an endpoint of type {_TYPES[own_type]}, but we wanted an endpoint of type "
        f"{_TYPES[requested]}",
    )


def _brokers(request: DescribeClusterRequest, context: RequestContext) -> list[DescribeClusterBroker]:
    brokers = []
    for broker in context.image.brokers.sorted():
        endpoint = broker.endpoint(context.listener.name)
        if endpoint is not None and (request.include_fenced_brokers or not broker.fenced):
            brokers.append(
                DescribeClusterBroker(
                    broker_id=broker.id,
                    host=endpoint.host,
                    port=endpoint.port,
                    rack=broker.rack,
                    is_fenced=broker.fenced,
                )
            )
    return brokers


def _controllers(context: RequestContext) -> list[DescribeClusterBroker]:
    return [
        DescribeClusterBroker(broker_id=controller_id, host=endpoint.host, port=endpoint.port)
        for controller_id, controller in context.image.controllers.sorted_items()
        for endpoint in controller.endpoints
        if endpoint.listener == context.listener.name
    ]


def _controller_id(context: RequestContext, nodes: list[DescribeClusterBroker]) -> int:
    """Return the node id to report as the controller.

    This is a broker's id, unless the request arrived on a controller listener.
    """
    if context.listener.kind == "controller":
        leader = context.controller.metadata.leader
        return -1 if leader is None or leader.leader_id is None else leader.leader_id
    return controller_for_clients([node.broker_id for node in nodes if not node.is_fenced], context)
