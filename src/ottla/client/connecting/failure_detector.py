"""Detects a dead broker by asking the other brokers whether the cluster still lists it.

A broker that loses power doesn't close its connections, so its clients would wait for `request_timeout_ms`,
long after the cluster has replaced it. Silence alone proves nothing, because a JoinGroup, a fetch or a
throttled request can take just as long. The client therefore disconnects from a silent broker only once the
cluster no longer lists it.
"""

import asyncio
import logging
from collections.abc import Callable, Collection
from itertools import count
from typing import Any, Final

from ottla.client.core.cluster_view import ClusterView, NodeAddress, metadata_request
from ottla.net.channel import Channel
from ottla.protocol.errors import KafkaError
from ottla.protocol.wire.messages.metadata_response import MetadataResponse

_log = logging.getLogger("ottla.client")
_INTERVAL_S: Final = 1.0
_TIMEOUT_S: Final = 2.0


class FailureDetector:
    """Polls the brokers in turn for the current broker list while any response is overdue."""

    def __init__(
        self,
        view: ClusterView,
        new_channel: Callable[[NodeAddress], Channel],
        leave: Callable[[Collection[int]], None],
    ) -> None:
        """Create a detector that updates `view`, then calls `leave` with the ids of departed brokers."""
        self._view = view
        self._new_channel = new_channel
        self._leave = leave
        self._overdue: dict[asyncio.Future[Any], NodeAddress] = {}
        self._channels: dict[NodeAddress, Channel] = {}
        """Dedicated connections. On a shared connection, our response would queue behind the overdue
        response."""
        self._polling_task: asyncio.Task[None] | None = None

    def add(self, node: NodeAddress, response: asyncio.Future[Any]) -> None:
        """Monitor `node` until its overdue `response` completes."""
        self._overdue[response] = node
        response.add_done_callback(self._overdue.pop)
        if self._polling_task is None or self._polling_task.done():
            self._polling_task = asyncio.create_task(self._poll_brokers())

    def close(self) -> None:
        if self._polling_task is not None:
            self._polling_task.cancel()
        for channel in self._channels.values():
            channel.abort()

    async def _poll_brokers(self) -> None:
        loop = asyncio.get_running_loop()
        for turn in count():
            if not self._overdue:
                return

            next_s = loop.time() + _INTERVAL_S
            # Ask silent brokers too: every leader may be silent because it is waiting for a dead follower.
            silent = {node.id for node in self._overdue.values()}
            others = [node for node in self._view.nodes.values() if silent != {node.id}]
            if others and (response := await self._ask(others[turn % len(others)])) is not None:
                self._drop_unlisted(response)
            await asyncio.sleep(next_s - loop.time())

    async def _ask(self, node: NodeAddress) -> MetadataResponse | None:
        """Fetch metadata from `node`.

        Returns None if the request fails, or if `node` isn't an unfenced broker in this cluster.
        """
        channel = self._channels.get(node)
        try:
            if channel is None or channel.closed or channel.needs_reauthentication:
                if channel is not None:
                    channel.abort()
                channel = self._channels[node] = self._new_channel(node)
                await channel.open(_TIMEOUT_S)
            response: MetadataResponse = await channel.request(metadata_request([]), timeout_s=_TIMEOUT_S)
        except KafkaError:
            return None  # the client's own calls will report lasting errors, such as a wrong password

        lists_itself = any(broker.node_id == node.id for broker in response.brokers)
        return response if lists_itself and response.cluster_id == self._view.cluster_id else None

    def _drop_unlisted(self, response: MetadataResponse) -> None:
        """Disconnect from any silent brokers that `response` doesn't list."""
        addresses = {(broker.host, broker.port) for broker in response.brokers}
        suspects: set[int] = set()
        for node in self._overdue.values():
            if node.id >= 0:
                suspects.add(node.id)
            elif (node.host, node.port) not in addresses:  # a bootstrap address may lead to any broker
                suspects.update(self._view.nodes)

        if gone := suspects - {broker.node_id for broker in response.brokers}:
            _log.warning(
                "A response is overdue, and the cluster no longer lists the brokers %s. Disconnecting.",
                sorted(gone),
            )
            self._view.update(response)
            self._leave(gone)
