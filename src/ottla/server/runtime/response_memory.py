"""Limits the memory used by responses that clients haven't read yet.

When memory runs low, fetches first return fewer records, so that every consumer still makes progress. If
usage keeps growing, the clients with the oldest unread responses are disconnected.
"""

import asyncio
import logging
from typing import Final

from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadline, Deadlines
from ottla.server.runtime.memory_budget import RESPONSES_BYTES_MAX

_log = logging.getLogger("ottla.server")
_FOR_FETCHES_BYTES: Final = RESPONSES_BYTES_MAX * 2 // 3
_FETCH_BYTES_MIN: Final = 1024 * 1024
_READ_GRACE_MS: Final = 5_000
"""How long a client is given to read a response, even when memory is low."""


class ResponseMemory:
    """Tracks a node's large responses from when they are encoded until the OS has accepted them."""

    def __init__(self, clock: Clock, deadlines: Deadlines) -> None:
        self._clock = clock
        self._deadlines = deadlines
        self._held: dict[asyncio.WriteTransport, tuple[int, int]] = {}
        """The size of each transport's unsent responses and the time they started waiting, oldest first."""
        self._check: Deadline | None = None
        self.held_bytes = 0
        self.fetch_bytes_max = _FOR_FETCHES_BYTES
        """The current limit on record bytes in a consumer's fetch. It doesn't apply to followers."""

    def hold(self, transport: asyncio.WriteTransport, size: int) -> None:
        """Account for a response that is about to be written to `transport`."""
        before, since_ms = self._held.get(transport) or (0, self._clock.mono_ms())
        self._held[transport] = before + size, since_ms
        self._add(size)

        if self.held_bytes > RESPONSES_BYTES_MAX and self._check is None:
            self._check = self._deadlines.after(0, self._disconnect_oldest)

    def release(self, transport: asyncio.WriteTransport) -> None:
        """Stop counting the responses for `transport`, because they were sent or the transport closed."""
        size, _ = self._held.pop(transport, (0, 0))
        self._add(-size)

    def _add(self, size: int) -> None:
        self.held_bytes += size
        self.fetch_bytes_max = max(_FETCH_BYTES_MIN, _FOR_FETCHES_BYTES - self.held_bytes)

    def _disconnect_oldest(self) -> None:
        self._check = None
        while self.held_bytes > RESPONSES_BYTES_MAX:
            transport, (size, since_ms) = next(iter(self._held.items()))
            if self._clock.mono_ms() < since_ms + _READ_GRACE_MS:
                self._check = self._deadlines.at(since_ms + _READ_GRACE_MS, self._disconnect_oldest)
                return

            peer = transport.get_extra_info("peername") or ("a client",)
            _log.info("Closing connection from %s: it isn't reading its %d bytes of responses", peer[0], size)
            self.release(transport)
            transport.abort()
