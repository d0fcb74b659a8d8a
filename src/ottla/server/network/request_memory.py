"""Bounds the memory used by each client's requests, however many connections the client has.

Once a client exceeds the limit, the node first serves its complete requests. It then reads only the oldest
incomplete request, so that at least one request can always complete, while the client's other connections
wait. By contrast, Kafka's `queued.max.request.bytes` makes all clients wait.
"""

import asyncio
import logging
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from ottla.protocol.authorization import Session
from ottla.server.runtime.loop.deadlines import Deadline, Deadlines
from ottla.server.runtime.memory_budget import CLIENT_REQUESTS_BYTES_MAX

_log = logging.getLogger("ottla.server")
SMALL_BYTES_MAX: Final = 64 * 1024
"""Requests up to this size never wait for memory."""
_STALL_TIMEOUT_MS: Final = 5_000
"""How long the oldest incomplete request may go without receiving any bytes while other connections are
waiting."""


@dataclass(slots=True)
class _Client:
    """The request memory held by one client, meaning one user at one address."""

    received: dict[asyncio.Transport, int] = field(default_factory=dict)
    """The bytes received so far for each incomplete request, oldest first."""
    started: dict[asyncio.Transport, int] = field(default_factory=dict)
    """The size of each complete request that hasn't been served yet."""
    held_bytes: int = 0
    paused: dict[asyncio.Transport, None] = field(default_factory=dict)
    check: Deadline | None = None

    @property
    def oldest(self) -> tuple[asyncio.Transport, int]:
        return next(iter(self.received.items()))

    def may_read(self, transport: asyncio.Transport) -> bool:
        return self.held_bytes <= CLIENT_REQUESTS_BYTES_MAX or (
            not self.started and transport is self.oldest[0]
        )

    def resume(self, transport: asyncio.Transport) -> None:
        if transport in self.paused:
            del self.paused[transport]
            if not transport.is_closing():
                transport.resume_reading()


class RequestMemory:
    """Tracks a node's large requests, from when their first bytes arrive until they are served."""

    def __init__(self, deadlines: Deadlines) -> None:
        self._deadlines = deadlines
        self._clients: dict[Session, _Client] = {}

    def hold(self, session: Session, transport: asyncio.Transport, size: int) -> None:
        """Record that `size` bytes of a request have arrived so far. May pause reading on `transport`."""
        client = self._clients.get(session)
        if client is None:
            client = self._clients[session] = _Client()
        client.held_bytes += size - client.received.get(transport, 0)
        client.received[transport] = size

        if transport not in client.paused and not client.may_read(transport):
            client.paused[transport] = None
            transport.pause_reading()
            self._update_check(session, client)

    def release(self, session: Session, transport: asyncio.Transport) -> None:
        """Stop counting the request on `transport`, because it is complete or the connection closed."""
        client = self._clients.get(session)
        if client is not None and transport in client.received:
            client.held_bytes -= client.received.pop(transport)
            client.resume(transport)
            self._resume_waiting(session, client)

    def hold_started(self, session: Session, transport: asyncio.Transport, size: int) -> None:
        """Count a complete request of `size` bytes that is waiting for a worker thread or for its turn."""
        client = self._clients.setdefault(session, _Client())
        client.held_bytes += size - client.started.get(transport, 0)
        client.started[transport] = size
        self._update_check(session, client)

    def release_started(self, session: Session, transport: asyncio.Transport) -> None:
        """Stop counting the complete request on `transport`, if there is one."""
        client = self._clients.get(session)
        if client is not None and transport in client.started:
            client.held_bytes -= client.started.pop(transport)
            self._resume_waiting(session, client)

    def _resume_waiting(self, session: Session, client: _Client) -> None:
        if client.held_bytes <= CLIENT_REQUESTS_BYTES_MAX:
            for transport in list(client.paused):
                client.resume(transport)
        elif not client.started:
            client.resume(client.oldest[0])

        self._update_check(session, client)
        if not client.received and not client.started:
            del self._clients[session]

    def _update_check(self, session: Session, client: _Client) -> None:
        """Start or stop the stall timer for the oldest incomplete request.

        The timer runs only while the client's other connections are waiting for that request.
        """
        if client.paused and not client.started:
            if client.check is None:
                self._watch_oldest(session, client)
        elif client.check is not None:
            client.check.cancel()
            client.check = None

    def _watch_oldest(self, session: Session, client: _Client) -> None:
        check = partial(self._check_oldest, session, client, client.oldest)
        client.check = self._deadlines.after(_STALL_TIMEOUT_MS, check)

    def _check_oldest(self, session: Session, client: _Client, before: tuple[asyncio.Transport, int]) -> None:
        """Close the connection with the oldest incomplete request if it has stalled since the last check."""
        self._watch_oldest(session, client)
        if client.oldest == before:
            _log.info("Closing connection from %s: it stalled partway through a request", session.client_host)
            before[0].abort()
