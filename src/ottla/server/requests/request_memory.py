"""Bounds the memory of the incomplete requests of each client, however many connections it has.

Above the limit, the node reads only the client's oldest incomplete request, so that one always completes. The
other connections wait. Kafka's `queued.max.request.bytes` would make all clients wait.
"""

import asyncio
import logging
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from ottla.protocol.authorization import Session
from ottla.server.runtime.loop.deadlines import Deadline, Deadlines

_log = logging.getLogger("ottla.server")
SMALL_BYTES_MAX: Final = 64 * 1024
"""Requests up to this size are not counted, and never wait."""
_HELD_BYTES_MAX: Final = 64 * 1024 * 1024
_PATIENCE_MS: Final = 5_000
"""Time in which the oldest request must grow while others wait for it. Its peer may have crashed."""


@dataclass(slots=True)
class _Client:
    """The connections of one user from one address that have an incomplete request."""

    received: dict[asyncio.Transport, int] = field(default_factory=dict)
    """Bytes of each request, oldest first."""
    held_bytes: int = 0
    paused: dict[asyncio.Transport, None] = field(default_factory=dict)
    check: Deadline | None = None

    @property
    def oldest(self) -> tuple[asyncio.Transport, int]:
        return next(iter(self.received.items()))


class RequestMemory:
    """The large requests of one node, from their first bytes until they are complete."""

    def __init__(self, deadlines: Deadlines) -> None:
        self._deadlines = deadlines
        self._clients: dict[Session, _Client] = {}

    def hold(self, session: Session, transport: asyncio.Transport, size: int) -> None:
        """Count that `size` bytes of a request have arrived so far. May pause reading from `transport`."""
        client = self._clients.get(session)
        if client is None:
            client = self._clients[session] = _Client()
        client.held_bytes += size - client.received.get(transport, 0)
        client.received[transport] = size
        if client.held_bytes <= _HELD_BYTES_MAX or transport in client.paused:
            return
        if transport is not client.oldest[0]:
            client.paused[transport] = None
            transport.pause_reading()
            if client.check is None:
                self._watch_oldest(session, client)

    def release(self, session: Session, transport: asyncio.Transport) -> None:
        """Forget the request of `transport`, because it is complete or its connection is closed."""
        client = self._clients.get(session)
        if client is None or transport not in client.received:
            return
        client.held_bytes -= client.received.pop(transport)
        has_room = client.held_bytes <= _HELD_BYTES_MAX
        for each in list(client.paused) if has_room else (transport, client.oldest[0]):
            if each in client.paused:
                del client.paused[each]
                if not each.is_closing():
                    each.resume_reading()
        if client.check is not None and not client.paused:
            client.check.cancel()
            client.check = None
        if not client.received:
            del self._clients[session]

    def _watch_oldest(self, session: Session, client: _Client) -> None:
        check = partial(self._check_oldest, session, client, client.oldest)
        client.check = self._deadlines.after(_PATIENCE_MS, check)

    def _check_oldest(self, session: Session, client: _Client, before: tuple[asyncio.Transport, int]) -> None:
        """Disconnect the oldest request if it has not grown since the last check."""
        self._watch_oldest(session, client)
        if client.oldest == before:
            _log.info("Closing connection from %s: it does not complete its request", session.client_host)
            before[0].abort()
