"""Accepts a service's connections.

We can't use asyncio's own server, because it can't use a different TLS context for each connection.
"""

import asyncio
import logging
import socket
from typing import Final

from ottla.host.system_calls import stop_watching
from ottla.web.handshakes import Handshakes
from ottla.web.listeners import BACKLOG

_ACCEPTS_PER_ITERATION: Final = 16
"""This is kept small, so that a client is served before a flood of later connections can evict that
client."""
_RETRY_S: Final = 1
_log = logging.getLogger("ottla.web")


class Acceptor:
    """Passes each connection from a listening socket to `handshakes`, until `aclose` is called."""

    def __init__(self, listening: socket.socket, handshakes: Handshakes) -> None:
        listening.setblocking(False)
        listening.listen(BACKLOG)
        self._listening = listening
        self._handshakes = handshakes
        self._is_open = True
        self._task = asyncio.create_task(self._accept_all())

    async def aclose(self) -> None:
        """Close the listening socket, leaving accepted connections open."""
        self._is_open = False
        stop_watching(asyncio.get_running_loop(), self._listening.fileno())
        with self._listening:
            try:
                await asyncio.sleep(0)  # cancelling now could leak a just-accepted socket
            finally:
                self._task.cancel()
            await asyncio.wait([self._task])

    async def _accept_all(self) -> None:
        attempts = 0
        while self._is_open:
            await self._accept()
            attempts += 1
            if attempts % _ACCEPTS_PER_ITERATION == 0:
                await asyncio.sleep(0)  # `sock_accept` does not yield while connections are waiting

    async def _accept(self) -> None:
        try:
            accepted, peer = await asyncio.get_running_loop().sock_accept(self._listening)
        except ConnectionError:
            return  # the client has already disconnected
        except OSError as error:  # usually too many open files
            _log.warning("Failed to accept a connection: %s", error.strerror)
            await asyncio.sleep(_RETRY_S)
        else:
            self._handshakes.start(accepted, address=peer[0])
