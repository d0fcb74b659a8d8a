"""Turns accepted sockets into connections, and bounds the number of unfinished TLS handshakes."""

import asyncio
import socket
import ssl
from collections.abc import Callable
from typing import Final

from ottla.web.handshake_log import HandshakeLog

_HANDSHAKES_MAX: Final = 500
"""Each handshake has a buffer of 256 kB. A lower limit would cut off devices that reconnect together."""
_HANDSHAKE_S: Final = 10


class Handshakes:
    """The sockets of one listener that are not connections yet. At the limit, the oldest is evicted."""

    def __init__(
        self,
        create_protocol: Callable[[], asyncio.BaseProtocol],
        context: Callable[[], ssl.SSLContext] | None,
        log: HandshakeLog,
    ) -> None:
        """`context` returns the TLS context for a new connection. It is None if the listener has no TLS."""
        self._create_protocol = create_protocol
        self._context = context
        self._log = log
        self._tasks: dict[socket.socket, asyncio.Task[None]] = {}
        """The unfinished handshakes, oldest first."""

    def __len__(self) -> int:
        return len(self._tasks)

    def start(self, accepted: socket.socket, address: str) -> "asyncio.Task[None]":
        """Take over a socket. The task ends when the protocol has its connection, or the socket is closed."""
        if len(self._tasks) >= _HANDSHAKES_MAX:
            self._tasks.pop(next(iter(self._tasks))).cancel()
        self._tasks[accepted] = asyncio.create_task(self._connect(accepted, address))
        return self._tasks[accepted]

    async def aclose(self) -> None:
        """Close the sockets of all unfinished handshakes."""
        await asyncio.sleep(0)  # a task that is cancelled before its first step would leak its socket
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
        except OSError as error:  # the client has left, or has failed the handshake
            if isinstance(error, ssl.SSLError):  # a client that only checks the port is not worth a line
                self._log.report(address, error, asyncio.get_running_loop().time())
            error.__traceback__ = None  # a reference cycle that keeps the buffers until a garbage collection
        finally:
            self._tasks.pop(accepted, None)
