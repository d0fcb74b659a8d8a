"""Asks the controllers whether a node with empty directories should restore the backup.

A node that is starting for the first time must restore the backup. A node that has lost its disk must not,
because the cluster has newer data. An unresponsive controller doesn't tell us which case applies, so the node
waits.
"""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import ExitStack, asynccontextmanager, closing, suppress
from enum import Enum, auto
from typing import Final

from ottla.backup.restoring.new_cluster import BROKER_EPOCH
from ottla.config.host_port import HostPort
from ottla.net.connection_security import Security
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError
from ottla.protocol.wire.messages.alter_partition_request import AlterPartitionRequest, TopicData
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.server.node.first_start.quorum_founder import (
    ask_controller,
    controller_security,
    is_own_address,
    leader_epoch,
)
from ottla.server.node.storage.formatter import RESTORED_SNAPSHOT

_EMPTY: Final = b"empty controller\n"
"""The line that a controller echoes before it has started. Without this reply, the empty controllers would
all wait for each other."""
_TIMEOUT_S: Final = 5
_RETRY_S: Final = 1


class Stage(Enum):
    """The state of a restored cluster, from one node's point of view."""

    NEVER_RAN = auto()
    AWAITS_NODE = auto()
    """The cluster is running, and expects this broker to join with its restored replicas."""
    MOVED_ON = auto()
    """The cluster is running, and doesn't need any restored data from this node."""


async def find_stage(config: NodeConfig, cluster_id: str, print_line: Callable[[str], None]) -> Stage:
    """Ask the controllers which stage the cluster is in.

    This waits until the active controller responds, or until all other controllers confirm that there has
    never been an active controller.
    """
    security = controller_security(config)
    is_controller = "controller" in config.roles

    while True:
        doubts = [] if is_controller else ["None is active."]
        for server in await _other_controllers(config):
            try:
                if await leader_epoch(server, security, cluster_id) > RESTORED_SNAPSHOT.epoch:
                    return await _stage_of_broker(server, security, config.node_id)
            except KafkaError as error:
                if isinstance(error, ApiError) or not await _is_empty(server):
                    doubts.append(f"{server.host}: {error}")

        if not doubts:
            return Stage.NEVER_RAN
        print_line(
            "Waiting for the controllers to determine whether this node needs to be restored. "
            f"{' '.join(doubts)}"
        )
        await asyncio.sleep(_RETRY_S)


@asynccontextmanager
async def serve_empty_status(config: NodeConfig) -> AsyncIterator[None]:
    """Listen on this node's controller ports, and confirm to other nodes that this node is empty."""

    async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, EOFError):
            async with asyncio.timeout(_TIMEOUT_S):
                received = await reader.readexactly(len(_EMPTY))
            if received == _EMPTY:
                writer.write(_EMPTY)

    with ExitStack() as servers:
        for listener in config.listeners:
            if listener.kind == "controller":
                servers.enter_context(closing(await asyncio.start_server(echo, listener.host, listener.port)))
        yield


async def _other_controllers(config: NodeConfig) -> list[HostPort]:
    if config.voters:
        return [server for node_id, server in config.voters.items() if node_id != config.node_id]
    return [
        server
        for server in config.bootstrap_servers
        if "controller" not in config.roles or not await asyncio.to_thread(is_own_address, server, config)
    ]


async def _stage_of_broker(server: HostPort, security: Security, node_id: int) -> Stage:
    """Check whether a broker still has its restored registration, using a no-op request."""
    topics = [TopicData()]  # the controller only checks the epoch if there is a topic
    request = AlterPartitionRequest(broker_id=node_id, broker_epoch=BROKER_EPOCH, topics=topics)
    try:
        await ask_controller(server, security, request)
    except ApiError as error:
        if error.code is not ErrorCode.STALE_BROKER_EPOCH:
            raise
        return Stage.MOVED_ON
    return Stage.AWAITS_NODE


async def _is_empty(server: HostPort) -> bool:
    with suppress(OSError, EOFError):
        async with asyncio.timeout(_TIMEOUT_S):
            reader, writer = await asyncio.open_connection(server.host, server.port)
            with closing(writer):
                writer.write(_EMPTY)
                return await reader.readexactly(len(_EMPTY)) == _EMPTY
    return False
