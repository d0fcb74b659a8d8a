"""Opens the port for `ottla.metrics.listener`, and imports its handler on the first connection."""

import asyncio
import os
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from ottla.config.host_port import HostPort
from ottla.net.listening import bind_hosts, stop_listening
from ottla.server.node.system.ports import PortTaken

if TYPE_CHECKING:
    from ottla.server.node.monitoring.endpoint import MetricsEndpoint

_LINE_BYTES_MAX: Final = 8 * 1024
_BACKLOG: Final = 16


class MetricsListener:
    """Accepts HTTP connections for `/metrics`, `/health` and `/ready`."""

    def __init__(self, address: HostPort, new_endpoint: Callable[[], "MetricsEndpoint"]) -> None:
        self._address = address
        self._new_endpoint = new_endpoint
        self._server: asyncio.Server | None = None
        self._endpoint: MetricsEndpoint | None = None

    async def open(self) -> None:
        """Start listening. Raises PortTaken."""
        host, port = self._address
        try:
            self._server = await asyncio.start_server(
                self._accept, bind_hosts(host), port, limit=_LINE_BYTES_MAX, backlog=_BACKLOG
            )
        except OSError as error:
            code = error.errno or 0
            reason = os.strerror(code) if code > 0 else f"unknown host {host}"
            raise PortTaken(
                f"Can't serve metrics at {host or '0.0.0.0'}:{port}: {reason}. Change ottla.metrics.listener."
            ) from error

    async def close(self) -> None:
        """Stop listening. Open connections are closed later, when the node cancels its tasks."""
        if self._server is not None:
            await stop_listening(self._server)

    def drop(self) -> None:
        """Stop listening immediately."""
        if self._server is not None:
            self._server.close()

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if self._endpoint is None:
            self._endpoint = self._new_endpoint()
        self._endpoint.accept(reader, writer)
