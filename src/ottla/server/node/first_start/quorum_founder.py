"""Decides whether a controller with an empty disk creates a dynamic quorum or joins one (KIP-853).

The first controller in `controller.quorum.bootstrap.servers` founds the quorum, but only after all the others
have confirmed that they have never had a leader. Without this check, the first controller would found a
second cluster after losing its disk.
"""

import asyncio
import socket
from collections.abc import Callable
from typing import Any, Final

from ottla.config.host_port import HostPort
from ottla.host.entropy import SystemEntropy
from ottla.net.channel import Channel
from ottla.net.connection_security import Security
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError
from ottla.protocol.uuid import METADATA_TOPIC_ID
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.node.security.peer_security import peer_security

_TIMEOUT_S: Final = 5
_RETRY_S: Final = 1


async def is_founder(config: NodeConfig, print_line: Callable[[str], None]) -> bool:
    """Return whether this controller should found the quorum, waiting until that is certain.

    Raises ConfigException.
    """
    security = controller_security(config)
    first = config.bootstrap_servers[0]

    while True:
        unconfirmed = []
        for server in config.bootstrap_servers:
            if await asyncio.to_thread(is_own_address, server, config):
                if server != first:
                    return False  # start now, so that the first controller can query this one
                continue

            try:
                if await leader_epoch(server, security) > 0:
                    return False
                if server == first:
                    unconfirmed.append(f"{server.host} has not created it yet.")
            except KafkaError as error:
                unconfirmed.append(f"{server.host}: {error}")

        if not unconfirmed:
            return True
        print_line(f"Waiting for the controllers to confirm whether a quorum exists. {' '.join(unconfirmed)}")
        await asyncio.sleep(_RETRY_S)


def controller_security(config: NodeConfig) -> Security:
    """Return the security settings for connections to controllers. Raises ConfigException."""
    securities = peer_security(config, lambda: config.values, SystemEntropy())
    return securities[config.controller_listener_name.upper()]


def is_own_address(server: HostPort, config: NodeConfig) -> bool:
    """Return whether `server` is this controller's advertised address, or a local name for it."""
    own = config.controller_listener
    if server.port != own.port or own.host:
        return server == (own.host, own.port)
    try:
        socket.create_server((server.host, 0)).close()
    except OSError:
        return False
    return True


async def leader_epoch(server: HostPort, security: Security, cluster_id: str | None = None) -> int:
    """Return the latest epoch that a controller has stored, or 0 if it has never had a leader.

    Raises KafkaError.
    """
    partition = FetchPartition(partition=0, current_leader_epoch=0, last_fetched_epoch=0)
    topic = FetchTopic(topic_id=METADATA_TOPIC_ID, partitions=[partition])
    response = await ask_controller(server, security, FetchRequest(cluster_id=cluster_id, topics=[topic]))
    return int(response.responses[0].partitions[0].current_leader.leader_epoch)


async def ask_controller(server: HostPort, security: Security, request: Any) -> Any:
    """Send one request over a new connection.

    Raises KafkaError if the request fails or the response contains an error.
    """
    channel = Channel(server.host, server.port, "quorum-founder", security=security)
    await channel.open(_TIMEOUT_S)
    try:
        response = await channel.request(request, timeout_s=_TIMEOUT_S)
    finally:
        channel.abort()
    if response.error_code:
        raise ApiError(ErrorCode(response.error_code))
    return response
