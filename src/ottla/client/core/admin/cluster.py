"""Describes a cluster and unregisters nodes."""

from typing import NamedTuple

from ottla.client.core.call import ANYONE, CONTROLLER, Call, raise_error
from ottla.client.core.cluster_view import NodeAddress
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.describe_cluster_request import DescribeClusterRequest
from ottla.protocol.wire.messages.describe_cluster_response import DescribeClusterResponse
from ottla.protocol.wire.messages.unregister_broker_request import UnregisterBrokerRequest
from ottla.protocol.wire.messages.unregister_broker_response import UnregisterBrokerResponse
from ottla.protocol.wire.messages.unregister_controller_request import UnregisterControllerRequest
from ottla.protocol.wire.messages.unregister_controller_response import UnregisterControllerResponse

BROKERS = 1
CONTROLLERS = 2
"""Endpoint types of DescribeCluster (KIP-919)."""


class DescribedCluster(NamedTuple):
    """A cluster and its nodes. Java: `DescribeClusterResult`."""

    id: str
    controller_id: int
    nodes: list[NodeAddress]
    fenced: frozenset[int]
    """The ids of the brokers in `nodes` that are fenced."""


def describe_cluster(endpoints: int = BROKERS, *, fenced: bool = False) -> Call[DescribedCluster]:
    """Describe the cluster and its brokers or controllers. Set `fenced` to include fenced brokers.

    Java: `Admin.describeCluster`.
    """
    request = DescribeClusterRequest(endpoint_type=endpoints, include_fenced_brokers=fenced)
    return Call("listNodes", ANYONE, request, _read_cluster)


def _read_cluster(response: DescribeClusterResponse) -> DescribedCluster:
    raise_error(response.error_code, response.error_message)
    nodes = [
        NodeAddress(broker.broker_id, broker.host, broker.port, broker.rack) for broker in response.brokers
    ]
    fenced = frozenset(broker.broker_id for broker in response.brokers if broker.is_fenced)
    return DescribedCluster(response.cluster_id, response.controller_id, nodes, fenced)


def unregister_broker(broker: int) -> Call[None]:
    """Unregister a permanently removed broker. Java: `Admin.unregisterBroker`."""

    def read(response: UnregisterBrokerResponse) -> None:
        raise_error(response.error_code, response.error_message, retriable=(ErrorCode.NOT_CONTROLLER,))

    return Call("unregisterBroker", CONTROLLER, UnregisterBrokerRequest(broker_id=broker), read)


def unregister_controller(controller: int) -> Call[None]:
    """Unregister a permanently removed controller. Java: `Admin.unregisterController`."""

    def read(response: UnregisterControllerResponse) -> None:
        raise_error(response.error_code, response.error_message, retriable=(ErrorCode.NOT_CONTROLLER,))

    return Call(
        "unregisterController", CONTROLLER, UnregisterControllerRequest(controller_id=controller), read
    )
