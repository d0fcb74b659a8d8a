"""Discovers a cluster's nodes when there is no active controller, by connecting to each one."""

import asyncio
from collections.abc import Iterable

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.cluster import CONTROLLERS, DescribedCluster, describe_cluster
from ottla.client.core.admin.configs import describe_configs
from ottla.client.core.cluster_view import NodeAddress
from ottla.config.host_port import HostPort
from ottla.config.quorum_addresses import (
    QUORUM_BOOTSTRAP_SERVERS,
    QUORUM_VOTERS,
    quorum_bootstrap_servers,
    quorum_voters,
)
from ottla.net.channel import Channel, Disconnected
from ottla.overview.cluster.state import NodeState
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError

_TIMEOUT_S = 2.0


async def nodes_without_quorum(cluster: Cluster, described: DescribedCluster) -> list[NodeState]:
    """Return the brokers, plus the controllers listed in their configuration."""
    brokers = described.nodes
    controllers = await _controllers(cluster, brokers)
    addresses = controllers | {node.id: HostPort(node.host, node.port) for node in brokers}
    racks = {node.id: node.rack for node in brokers}
    running = await asyncio.gather(*(_is_reachable(address) for address in addresses.values()))
    broker_ids = racks.keys() | described.fenced

    probed = [
        NodeState(
            id_,
            (*(("broker",) if id_ in broker_ids else ()), *(("controller",) if id_ in controllers else ())),
            f"{address.host}:{address.port}",
            racks.get(id_),
            is_fenced=id_ in described.fenced,
            has_failed_probe=not responds,
        )
        for (id_, address), responds in zip(addresses.items(), running, strict=True)
    ]

    unlisted = [NodeState(id_, ("broker",), "?", is_fenced=True) for id_ in broker_ids - addresses.keys()]
    return sorted([*probed, *unlisted], key=lambda node: node.id)


async def _controllers(cluster: Cluster, brokers: Iterable[NodeAddress]) -> dict[int, HostPort]:
    """Return the controllers' addresses.

    These are the voters if the quorum is static. Otherwise, they are the controllers that are registered with
    a bootstrap controller.
    """
    for broker in brokers:
        resource = ConfigResource(ConfigResourceType.BROKER, str(broker.id))
        try:
            configs = await cluster.call(describe_configs([resource]), int(_TIMEOUT_S * 1000))
        except (ApiError, CallTimedOut):
            continue
        lists = {entry.name: (entry.value or "").split(",") for entry in configs[resource]}
        voters = quorum_voters(filter(None, lists[QUORUM_VOTERS]))
        servers = quorum_bootstrap_servers(filter(None, lists[QUORUM_BOOTSTRAP_SERVERS]))
        return voters or await _registered(servers)
    return {}


async def _registered(servers: Iterable[HostPort]) -> dict[int, HostPort]:
    for host, port in servers:
        channel = Channel(host, port, "ottla-cluster")
        call = describe_cluster(CONTROLLERS)
        try:
            await channel.open(_TIMEOUT_S)
            described = call.read(await channel.request(call.request, timeout_s=_TIMEOUT_S))
        except (Disconnected, ApiError):
            continue
        finally:
            channel.close()
        return {node.id: HostPort(node.host, node.port) for node in described.nodes}
    return {}


async def _is_reachable(address: HostPort) -> bool:
    channel = Channel(address.host, address.port, "ottla-cluster")
    try:
        await channel.open(_TIMEOUT_S)
    except Disconnected:
        return False
    channel.close()
    return True
