"""Opens a node's connections to other nodes."""

import asyncio
import logging
import math
from collections.abc import Callable, Mapping

from ottla.net.channel import Channel, Disconnected, Unreachable
from ottla.net.connection_security import PLAINTEXT, Security
from ottla.protocol.errors import AuthenticationFailed

_log = logging.getLogger("org.apache.kafka.clients.NetworkClient")


class Dialer:
    """Connects to other nodes and authenticates with them.

    It logs once when an address becomes unreachable, and once when it recovers.
    """

    def __init__(self, securities: Mapping[str, Security]) -> None:
        """`securities` maps each listener name to its security settings."""
        self._securities = securities
        self._unreachable: set[tuple[str, int]] = set()
        self._channels: dict[Channel, None] = {}
        """The open channels, oldest first."""

    async def connect(
        self, listener: str, host: str, port: int, client_id: str, *, timeout_s: float = 30.0
    ) -> Channel:
        """Return an open channel to a node's `listener`. Raises Disconnected."""
        security = self._securities[listener.upper()]
        channel = self._create(host, port, client_id, security)
        await self._open_and_report(channel, timeout_s)
        if channel.valid_until_s < math.inf:
            # Callers replace a closed connection with a new one, which authenticates again.
            asyncio.get_running_loop().call_at(channel.valid_until_s, channel.retire)
        return channel

    async def probe(
        self,
        host: str,
        port: int,
        client_id: str,
        *,
        timeout_s: float = 30.0,
        on_close: Callable[[], None] | None = None,
    ) -> Channel:
        """Return an open, unauthenticated channel over plain TCP. Raises Disconnected.

        A failure is only logged at DEBUG, because a healthy broker may advertise an address that only its
        clients can reach.
        """
        channel = self._create(host, port, client_id, PLAINTEXT, on_close)
        try:
            await self._open(channel, timeout_s)
        except Disconnected as error:
            _log.debug("%s. Node may not be available.", error)
            raise
        return channel

    async def close(self) -> None:
        """Close all channels, and wait until their sockets are closed."""
        for channel in list(self._channels):
            channel.close()
        await asyncio.sleep(0)  # let the transports flush what they can without blocking

        for channel in list(self._channels):
            channel.abort()
        await asyncio.sleep(0)  # an aborted transport closes its socket in the next iteration

    def _create(
        self,
        host: str,
        port: int,
        client_id: str,
        security: Security,
        on_close: Callable[[], None] | None = None,
    ) -> Channel:
        def forget() -> None:
            self._channels.pop(channel, None)
            if on_close is not None:
                on_close()

        channel = Channel(host, port, client_id, forget, security)
        return channel

    async def _open(self, channel: Channel, timeout_s: float) -> None:
        await channel.open(timeout_s)
        if not channel.closed:
            self._channels[channel] = None

    async def _open_and_report(self, channel: Channel, timeout_s: float) -> None:
        address = channel.host, channel.port
        try:
            await self._open(channel, timeout_s)
        except (Disconnected, AuthenticationFailed) as error:
            if address not in self._unreachable:
                self._unreachable.add(address)
                if isinstance(error, Disconnected):
                    _log.warning("%s. Node may not be available.", error)
                else:
                    _log.error("Connection to %s:%d failed authentication due to: %s", *address, error)
            if isinstance(error, Disconnected):
                raise
            raise Unreachable(str(error)) from error

        if address in self._unreachable:
            self._unreachable.remove(address)
            _log.info("Connection to %s:%d was re-established.", *address)
