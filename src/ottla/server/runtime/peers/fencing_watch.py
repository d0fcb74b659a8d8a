"""Disconnects the clients of a fenced broker, so that they look for the new leaders.

A broker that is cut off from the controllers, or whose disk is hanging, receives no new metadata, so it would
keep telling clients that it is their leader. An expired session alone proves nothing, because every session
expires when the quorum is down, and the leaders must then keep serving. The broker therefore only acts on
what the other brokers report.
"""

import asyncio
import logging
from collections.abc import Callable
from contextlib import AbstractContextManager

from ottla.protocol.wire.messages.metadata_request import MetadataRequest
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.runtime.peers.broker_channels import BrokerChannels
from ottla.server.runtime.peers.broker_lifecycle import BrokerLifecycle

_log = logging.getLogger("kafka.server.BrokerLifecycleManager")
_INTERVAL_S = 1.0
_TIMEOUT_S = 2.0


class FencingWatch:
    """Asks the other brokers whether this broker is fenced, whenever its session has expired."""

    def __init__(
        self,
        lifecycle: BrokerLifecycle,
        cluster_id: str,
        image: Callable[[], MetadataImage],
        channels: BrokerChannels,
        reject_clients: Callable[[], AbstractContextManager[None]],
    ) -> None:
        """While the `reject_clients` context is active, the broker's listeners close all connections."""
        self._lifecycle = lifecycle
        self._cluster_id = cluster_id
        self._image = image
        self._channels = channels
        self._reject_clients = reject_clients

    async def run(self) -> None:
        """Watch the session until the task is cancelled."""
        lifecycle = self._lifecycle
        while True:
            await asyncio.sleep(_INTERVAL_S)
            if not self._is_in_doubt:
                continue

            witnesses = await self._find_witnesses()
            if witnesses and self._is_in_doubt:
                _log.error(
                    "Broker %d's session has ended, and brokers %s no longer list it. Closing all client "
                    "connections until a controller unfences it.",
                    lifecycle.broker_id,
                    witnesses,
                )
                with self._reject_clients():
                    await lifecycle.wait_for_session()
                _log.warning("Broker %d was unfenced and is accepting clients again.", lifecycle.broker_id)

    @property
    def _is_in_doubt(self) -> bool:
        return self._lifecycle.may_be_fenced and not self._lifecycle.may_stop.is_set()

    async def _find_witnesses(self) -> list[int]:
        """Return the other brokers that confirm that this broker is fenced.

        These are the unfenced brokers that respond. If any of them still lists this broker as unfenced,
        return an empty list.
        """
        own_id = self._lifecycle.broker_id
        others = [broker.id for broker in self._image().brokers.sorted() if broker.id != own_id]
        lists = await asyncio.gather(*map(self._listed_by, others))
        valid = {other: listed for other, listed in zip(others, lists, strict=True) if other in listed}
        return [] if any(own_id in listed for listed in valid.values()) else list(valid)

    async def _listed_by(self, broker_id: int) -> set[int]:
        """Return the brokers that `broker_id` lists as unfenced, or an empty set if it doesn't respond."""
        response = await self._channels.probe(broker_id, MetadataRequest(topics=[]), _TIMEOUT_S)
        if response is None or response.cluster_id != self._cluster_id:
            return set()
        return {broker.node_id for broker in response.brokers}
