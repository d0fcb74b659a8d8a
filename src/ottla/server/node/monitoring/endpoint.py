"""Serves `/metrics`, `/health` and `/ready`, with limits that protect the node from these clients."""

import asyncio
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

from ottla.metrics.prometheus import CONTENT_TYPE
from ottla.server.node.monitoring.http import Request, Response, is_local, parse_request, text_response
from ottla.server.runtime.loop.tasks import Tasks

if TYPE_CHECKING:
    from ottla.server.node.monitoring.scrapes import Scrapes

CONNECTIONS_MAX: Final = 16
"""Limit for open connections. Each uses a reserved file descriptor, and may hold a response in memory."""
_CONNECTION_S_MAX: Final = 30
_HEAD_BYTES_MAX: Final = 8 * 1024


@dataclass(eq=False)
class _Client:
    address: str
    writer: asyncio.StreamWriter
    has_asked: bool = False


class Endpoint:
    """The connections to `ottla.metrics.listener`."""

    def __init__(
        self,
        host: str,
        tasks: Tasks,
        reason_not_ready: Callable[[], str | None],
        new_scrapes: Callable[[], "Scrapes"],
    ) -> None:
        """`new_scrapes` is called at the first request for metrics."""
        self._tasks = tasks
        self._reason_not_ready = reason_not_ready
        self._new_scrapes = new_scrapes
        self._is_local = is_local(host)
        self._clients: dict[_Client, asyncio.Task[None]] = {}
        """The task of each connected client, oldest connection first."""
        self._scrapes: Scrapes | None = None

    def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serve a new connection. At the limit, it evicts another connection."""
        if len(self._clients) >= CONNECTIONS_MAX:
            self._close(self._client_to_evict())
        writer.transport.set_write_buffer_limits(0)  # so `drain` waits until the kernel has all bytes
        client = _Client((writer.get_extra_info("peername") or ("",))[0], writer)
        task = self._clients[client] = self._tasks.start_for_client(self._serve(client, reader))
        task.add_done_callback(lambda _: self._close(client))

    def _client_to_evict(self) -> _Client:
        """Choose the client to evict: the oldest of the address with the most connections.

        Clients that have sent no request are evicted first.
        """
        counts = Counter(client.address for client in self._clients)
        return min(self._clients, key=lambda client: (-counts[client.address], client.has_asked))

    def _close(self, client: _Client) -> None:
        if (task := self._clients.pop(client, None)) is not None:
            task.cancel()
            client.writer.transport.abort()

    async def _serve(self, client: _Client, reader: asyncio.StreamReader) -> None:
        with suppress(OSError, asyncio.IncompleteReadError):  # the client disconnected or timed out
            async with asyncio.timeout(_CONNECTION_S_MAX):
                request = await _read_request(reader)
                client.has_asked = True
                response = await self._respond(request)
                has_body = request is None or request.method != "HEAD"
                await _write(client.writer, [response.head(), *(response.body if has_body else ())])

    async def _respond(self, request: Request | None) -> Response:
        if request is None:
            return text_response(HTTPStatus.BAD_REQUEST, "This port takes short requests in plain HTTP/1.1.")
        if self._is_local and request.host is not None and not is_local(request.host):
            # A foreign web page can point its own name to this machine (DNS rebinding).
            return text_response(HTTPStatus.FORBIDDEN, "Use localhost in the address.")
        if request.method not in ("GET", "HEAD"):
            return text_response(HTTPStatus.METHOD_NOT_ALLOWED, "Use GET.")
        match request.path.removesuffix("/"):
            case "/metrics":
                return await self._metrics()
            case "/health":
                return text_response(HTTPStatus.OK, "The node is running.")
            case "/ready":
                reason = self._reason_not_ready()
                status = HTTPStatus.OK if reason is None else HTTPStatus.SERVICE_UNAVAILABLE
                return text_response(status, reason or "The node is ready.")
        return text_response(HTTPStatus.NOT_FOUND, "This port has /metrics, /health and /ready.")

    async def _metrics(self) -> Response:
        if self._scrapes is None:
            self._scrapes = self._new_scrapes()
        body = await self._scrapes.next_body()
        if body is None:
            text = "The metrics can't be collected. The log of the node has the reason."
            return text_response(HTTPStatus.INTERNAL_SERVER_ERROR, text)
        return Response(HTTPStatus.OK, body, CONTENT_TYPE)


async def _read_request(reader: asyncio.StreamReader) -> Request | None:
    """Read a request. Return None as soon as the bytes can't be HTTP, so that a TLS client does not hang."""
    head = await reader.readexactly(1)
    try:
        while head[:1].isupper() and len(head) <= _HEAD_BYTES_MAX:
            head += await reader.readuntil(b"\n")
            if not head.endswith(b"\r\n"):
                break
            if head.endswith(b"\r\n\r\n"):
                return parse_request(head)
    except asyncio.LimitOverrunError:
        pass
    return None


async def _write(writer: asyncio.StreamWriter, pieces: list[bytes]) -> None:
    for piece in pieces:
        if writer.is_closing():
            return
        writer.write(piece)
        await writer.drain()
        await asyncio.sleep(0)
