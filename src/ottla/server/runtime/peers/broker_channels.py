"""A broker's connections to the other brokers, dedicated to one kind of request."""

import asyncio
from collections import defaultdict
from collections.abc import Callable
from typing import Any

from ottla.net.channel import Channel, Disconnected
from ottla.net.dialer import Dialer
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.core.metadata.brokers import Endpoint
from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.image import MetadataImage

_CONNECT_S = 30.0


class BrokerChannels:
    """Keeps one connection to each of the other brokers, opening it on first use."""

    def __init__(
        self,
        image: Callable[[], MetadataImage],
        listener: str,
        client_id: str,
        dialer: Dialer,
    ) -> None:
        """Create the channels. `listener` is the value of `inter.broker.listener.name`."""
        self._image = image
        self._listener = listener
        self._client_id = client_id
        self._dialer = dialer
        self._channels: dict[int, Channel] = {}
        self._opening: defaultdict[int, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._attempts: dict[int, asyncio.Timeout] = {}
        """The connection attempts in progress, keyed by broker id."""

    async def request(self, broker_id: int, request: Message, timeout_s: float) -> Any:
        """Send a request to a broker, and return its response.

        Raises Disconnected on failure, and does so immediately if the broker is or becomes fenced.
        """
        channel = await self._open(broker_id, _CONNECT_S, may_be_fenced=False)
        try:
            return await channel.request(request, timeout_s=timeout_s)
        except Disconnected:
            channel.close()  # even if the broker is merely slow, stop waiting for its responses
            raise

    async def probe(self, broker_id: int, request: Message, timeout_s: float) -> Any:
        """Return a broker's response, or None if the broker doesn't respond.

        `timeout_s` also limits the time spent connecting.
        """
        try:
            channel = await self._open(broker_id, timeout_s, may_be_fenced=True)
            return await channel.request(request, timeout_s=timeout_s)
        except (Disconnected, UnsupportedVersion):
            return None

    def publish(self, image: MetadataImage, delta: MetadataDelta) -> None:
        """Stop waiting for responses from newly fenced brokers.

        If a broker has lost power, our connections to it would otherwise stay open.
        """
        for change in delta.brokers():
            if change.after is not None and change.after.fenced:
                if (channel := self._channels.get(change.after.id)) is not None:
                    channel.abort()
                if (attempt := self._attempts.get(change.after.id)) is not None and not attempt.expired():
                    attempt.reschedule(0)

    def close(self) -> None:
        for channel in self._channels.values():
            channel.close()

    async def _open(self, broker_id: int, timeout_s: float, *, may_be_fenced: bool) -> Channel:
        async with self._opening[broker_id]:
            broker = self._image().brokers.get(broker_id)
            if broker is None or (endpoint := broker.endpoint(self._listener)) is None:
                raise Disconnected(f"Broker {broker_id} is not registered")
            if broker.fenced and not may_be_fenced:
                raise Disconnected(f"Broker {broker_id} is fenced")

            channel = self._channels.get(broker_id)
            if (
                channel is None
                or channel.closed
                or (channel.host, channel.port) != (endpoint.host, endpoint.port)
            ):
                if channel is not None:
                    channel.close()
                channel = self._channels[broker_id] = await self._connect(broker_id, endpoint, timeout_s)
            return channel

    async def _connect(self, broker_id: int, endpoint: Endpoint, timeout_s: float) -> Channel:
        attempt = self._attempts[broker_id] = asyncio.timeout(None)
        try:
            async with attempt:
                return await self._dialer.connect(
                    endpoint.listener, endpoint.host, endpoint.port, self._client_id, timeout_s=timeout_s
                )
        except TimeoutError:
            raise Disconnected(f"Broker {broker_id} is fenced") from None
        finally:
            del self._attempts[broker_id]
