"""Turns accepted sockets into connections, and limits the number of unfinished TLS handshakes."""

import asyncio
import socket
import ssl
from collections.abc import Callable
from typing import Final

from ottla.web.handshake_log import HandshakeLog

_HANDSHAKES_MAX: Final = 500
"""Each handshake uses a 256 kB buffer. A lower limit would cut off devices that all reconnect at once."""
_HANDSHAKE_S: Final = 10


class Handshakes:
    """Tracks a listener's sockets until their handshakes finish. At the limit, the oldest is evicted."""

    def __init__(
        self,
        create_protocol: Callable[[], asyncio.BaseProtocol],
        context: Callable[[], ssl.SSLContext] | None,
        log: HandshakeLog,
    ) -> None:
        """`context` returns the TLS context for a new connection, or is None if TLS isn't used."""
        self._create_protocol = create_protocol
        self._context = context
        self._log = log
        self._tasks: dict[socket.socket, asyncio.Task[None]] = {}
        """The unfinished handshakes, oldest first."""

    def __len__(self) -> int:
        return len(self._tasks)

    def start(self, accepted: socket.socket, address: str) -> "asyncio.Task[None]":
        """Take ownership of a socket.

        The returned task finishes once the socket has been connected to the protocol or closed.
        """
        if len(self._tasks) >= _HANDSHAKES_MAX:
            self._tasks.pop(next(iter(self._tasks))).cancel()
        self._tasks[accepted] = asyncio.create_task(self._connect(accepted, address))
        return self._tasks[accepted]

    async def aclose(self) -> None:
        """Close the sockets of all unfinished handshakes."""
        await asyncio.sleep(0)  # a task cancelled before its first step would leak its socket
        for task in self._tasks.values():
            task.cancel()
        await asyncio.gather(*self._tasks.values(), return_exceptions=True)

    async def _connect(self, accepted: socket.socket, address: str) -> None:
        try:
            await asyncio.get_running_loop().connect_accepted_socket(
                self._create_protocol,
                accepted,
                ssl=self._context() if self._context else None,
                ssl_handshake_timeout=_HANDSHAKE_S if self._context else None,
            )
        except OSError as error:  # the client disconnected or failed the handshake
            if isinstance(error, ssl.SSLError):  # don't log clients that only probe the port
                self._log.report(address, error, asyncio.get_running_loop().time())
            error.__traceback__ = None  # break a reference cycle that would keep the buffers alive
        finally:
            self._tasks.pop(accepted, None)
