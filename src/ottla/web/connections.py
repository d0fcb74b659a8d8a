"""Limits the number of connections, their idle time, and the memory used by unfinished bodies."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any, Final

from aiohttp import web

from ottla.web.http_protocol import HttpProtocol

CONNECTIONS_MAX: Final = 500
BODIES_BYTES_MAX: Final = 2**28
"""The combined limit for all unfinished bodies. It is also the highest `body.max.bytes` that a connector can
set."""


class BoundedServer(web.Server):
    """A server that evicts the longest-idle connection when it reaches a limit.

    A connection counts as idle while the server is waiting for the client to send a request, or more of a
    body.
    """

    def __init__(
        self,
        respond: Callable[[web.BaseRequest], Awaitable[web.StreamResponse]],
        *,
        idle_s: float,
        line_bytes_max: int,
    ) -> None:
        # Cancel a handler when its client disconnects, since it might be in a long wait for another process.
        super().__init__(self._handle, handler_cancellation=True)
        self._line_bytes_max = line_bytes_max
        self._respond = respond
        self._idle_s = idle_s
        self._transports: dict[object, asyncio.Transport] = {}
        self._idle: dict[object, asyncio.TimerHandle] = {}
        """The timeout timers for idle connections, oldest first."""
        self._bodies: dict[object, bytearray] = {}
        """The non-empty unfinished bodies, longest idle first."""
        self._bodies_bytes = 0

    def __call__(self) -> HttpProtocol:
        return HttpProtocol(self, self._line_bytes_max)

    def connection_made(self, handler: Any, transport: asyncio.Transport) -> None:
        super().connection_made(handler, transport)
        self._transports[handler] = transport
        self._set_idle(handler)
        if len(self._transports) > CONNECTIONS_MAX:
            self._abort(next(iter(self._idle)))

    def connection_lost(self, handler: Any, exc: BaseException | None = None) -> None:
        super().connection_lost(handler, exc)
        self._set_busy(handler)
        self._drop_body(handler)
        self._transports.pop(handler, None)

    async def read_body(self, request: web.BaseRequest, bytes_max: int) -> bytes | None:
        """Return the body, or None if it is too large. Raises ConnectionError or RequestPayloadError."""
        handler = request.protocol
        body = bytearray()
        try:
            while chunk := await self._read_chunk(request):
                if len(body) + len(chunk) > bytes_max:
                    return None

                self._bodies.pop(handler, None)
                self._bodies[handler] = body
                body += chunk
                self._bodies_bytes += len(chunk)
                del chunk  # this copy doesn't count towards the limit
                while self._bodies_bytes > BODIES_BYTES_MAX:
                    self._abort(next(iter(self._bodies)))
            return bytes(body)
        finally:
            self._drop_body(handler)

    async def aclose(self) -> None:
        """Give running requests a moment to finish, and then close all connections."""
        transports = list(self._transports.values())
        self.pre_shutdown()
        await self.shutdown(0.5)
        for transport in transports:
            transport.abort()  # a graceful TLS close would wait for the client
        await asyncio.sleep(0)

    async def _handle(self, request: web.BaseRequest) -> web.StreamResponse:
        await asyncio.sleep(0)  # yield, or pipelined requests would starve other connections
        handler = request.protocol
        self._set_busy(handler)
        try:
            return await self._respond(request)
        finally:
            self._set_idle(handler)

    async def _read_chunk(self, request: web.BaseRequest) -> bytes:
        self._set_idle(request.protocol)
        try:
            chunk = await request.content.readany()
        finally:
            self._set_busy(request.protocol)
        if request.protocol not in self._transports:
            raise ConnectionAbortedError  # the start of the body was dropped, so don't use the rest
        return chunk

    def _drop_body(self, handler: object) -> None:
        if (body := self._bodies.pop(handler, None)) is not None:
            self._bodies_bytes -= len(body)
            body.clear()  # a traceback can keep the body alive until garbage collection

    def _set_idle(self, handler: object) -> None:
        if handler in self._transports:
            self._idle[handler] = asyncio.get_running_loop().call_later(self._idle_s, self._abort, handler)

    def _set_busy(self, handler: object) -> None:
        if (timer := self._idle.pop(handler, None)) is not None:
            timer.cancel()

    def _abort(self, handler: object) -> None:
        self._set_busy(handler)
        self._drop_body(handler)
        self._transports.pop(handler).abort()
