"""Detects brokers that have stopped responding on open connections, for client health checks."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any, Final

from ottla.client.runtime.background import ignore_outcome

_SILENCE_S: Final = 15


class Responsiveness:
    """Tracks how long a client has been waiting without a response from any broker."""

    def __init__(self, ping: Callable[[], Coroutine[Any, Any, object]]) -> None:
        """`ping` sends one cheap request."""
        self._ping = ping
        self.loop: asyncio.AbstractEventLoop | None = None
        """The client's event loop, set from the first connection attempt until `close`."""
        self._pinging: asyncio.Task[object] | None = None
        self._unanswered_since_s: float | None = None

    def on_request(self) -> None:
        if self._unanswered_since_s is None:
            self._unanswered_since_s = asyncio.get_running_loop().time()

    def on_response(self) -> None:
        self._unanswered_since_s = None

    def check(self) -> bool:
        """Return whether the brokers are responding. Safe to call from any thread.

        This also starts a ping, because an idle client would otherwise never notice an outage or a recovery.
        """
        loop = self.loop
        since_s = self._unanswered_since_s
        if loop is None or loop.is_closed():
            return False
        loop.call_soon_threadsafe(self._start_ping)
        return since_s is None or loop.time() < since_s + _SILENCE_S

    def close(self) -> None:
        self.loop = None
        if self._pinging is not None:
            self._pinging.cancel()

    def _start_ping(self) -> None:
        if self.loop is not None and (self._pinging is None or self._pinging.done()):
            self._pinging = asyncio.create_task(self._ping())
            self._pinging.add_done_callback(ignore_outcome)  # the next check reports the missing response
