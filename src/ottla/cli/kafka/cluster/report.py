"""Implements the `kafka-cluster` subcommands."""

import sys
from operator import attrgetter

from ottla.cli.clients.log_line import log
from ottla.cli.java.exceptions import execution_failure
from ottla.cli.tool_formats.api_versions import describe_node_apis
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.cluster import (
    BROKERS,
    CONTROLLERS,
    DescribedCluster,
    describe_cluster,
    unregister_broker,
    unregister_controller,
)
from ottla.client.core.cluster_view import NodeAddress
from ottla.protocol.errors import ApiError
from ottla.protocol.wire.primitives import UnsupportedVersion

_HOST_WIDTH = 100
_RACK_WIDTH = 10
"""The column widths to use when the table is empty."""


async def print_cluster_id(cluster: Cluster) -> None:
    described = await _describe_cluster(cluster)
    sys.stdout.write(f"Cluster ID: {described.id}\n")


async def unregister(cluster: Cluster, node: int, *, controller: bool = False) -> None:
    """Unregister a broker or controller that has been permanently removed."""
    kind = "controller" if controller else "broker"
    try:
        await cluster.call(unregister_controller(node) if controller else unregister_broker(node))
    except UnsupportedVersion:
        sys.stdout.write(f"The target cluster does not support the {kind} unregistration API.\n")
    except (ApiError, CallTimedOut) as error:
        if isinstance(error, ApiError):
            prefix = f"[AdminClient clientId={cluster.settings.client_id}]"
            text = f"{prefix} Unregister {kind} request for {kind} ID {node} failed: {error}"
            log("ERROR", text, "org.apache.kafka.clients.admin.KafkaAdminClient")
        raise execution_failure(error) from error
    else:
        sys.stdout.write(f"{kind.capitalize()} {node} is no longer registered.\n")


async def print_api_versions(cluster: Cluster) -> None:
    """Print the API versions of each broker, or of each controller with `--bootstrap-controller`."""
    described = await _describe_cluster(cluster)
    for node in sorted(described.nodes, key=attrgetter("id")):
        sys.stdout.write(await describe_node_apis(cluster, node))


async def list_endpoints(cluster: Cluster, *, fenced: bool) -> None:
    """Print the brokers, or the controllers with `--bootstrap-controller`.

    Fenced brokers are included only if `fenced` is true.
    """
    described = await _describe_cluster(cluster, fenced=fenced)
    host_width = max((len(node.host) for node in described.nodes), default=_HOST_WIDTH)
    rack_width = max(
        (len(node.rack) for node in described.nodes if node.rack is not None), default=_RACK_WIDTH
    )

    def row(id_: object, host: str, port: object, rack: str, *rest: str) -> str:
        last = "".join(f" {cell:10}" for cell in rest[:-1]) + f" {rest[-1]:15}"
        return f"{id_!s:10} {host:{host_width}} {port!s:10} {rack:{rack_width}}{last}\n"

    state = () if cluster.uses_controllers else ("STATE",)
    sys.stdout.write(row("ID", "HOST", "PORT", "RACK", *state, "ENDPOINT_TYPE"))
    for node in described.nodes:
        sys.stdout.write(
            row(
                node.id, node.host, node.port, node.rack or "null", *_state_and_type(cluster, described, node)
            )
        )


def _state_and_type(cluster: Cluster, described: DescribedCluster, node: NodeAddress) -> tuple[str, ...]:
    if cluster.uses_controllers:
        return ("controller",)
    return ("fenced" if node.id in described.fenced else "unfenced", "broker")


async def _describe_cluster(cluster: Cluster, *, fenced: bool = False) -> DescribedCluster:
    call = describe_cluster(CONTROLLERS if cluster.uses_controllers else BROKERS, fenced=fenced)
    try:
        if not cluster.uses_controllers:
            await cluster.refresh([], name=call.name)  # controllers don't support Metadata requests
        return await cluster.call(call)
    except (ApiError, CallTimedOut, UnsupportedVersion) as error:
        raise execution_failure(error) from error
