"""Serves `/metrics`, `/health` and `/ready`, with limits so that clients can't overload the process."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any, Final

from ottla.net.probes.http import Request, Response, is_local, parse_request, text_response

CONNECTIONS_MAX: Final = 16
"""The limit on open connections. Each one uses a reserved file descriptor, and may hold a response in
memory."""
_CONNECTION_S_MAX: Final = 30
HEAD_BYTES_MAX: Final = 8 * 1024


@dataclass(eq=False)
class _Client:
    address: str
    writer: asyncio.StreamWriter
    has_asked: bool = False


class ProbeConnections:
    """Manages the connections to one probe port."""

    def __init__(
        self,
        host: str,
        start_task: Callable[[Coroutine[Any, Any, None]], "asyncio.Task[None]"],
        pages: Mapping[str, Callable[[], Awaitable[Response]]],
    ) -> None:
        """`pages` maps each path to the function that produces its response."""
        self._start_task = start_task
        self._pages = pages
        self._is_local = is_local(host)
        self._clients: dict[_Client, asyncio.Task[None]] = {}
        """The task that serves each connected client, oldest connection first."""

    def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serve a new connection, evicting another one if the limit has been reached."""
        if len(self._clients) >= CONNECTIONS_MAX:
            self._close(self._client_to_evict())

        writer.transport.set_write_buffer_limits(0)  # make `drain` wait until the kernel has all the data
        client = _Client((writer.get_extra_info("peername") or ("",))[0], writer)
        task = self._clients[client] = self._start_task(self._serve(client, reader))
        task.add_done_callback(lambda _: self._close(client))

    def _client_to_evict(self) -> _Client:
        """Choose the oldest client from the address that has the most connections.

        Within that address, clients that haven't sent a request yet are evicted first.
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
            return text_response(
                HTTPStatus.BAD_REQUEST, "This port only accepts short requests in plain HTTP/1.1."
            )
        if self._is_local and request.host is not None and not is_local(request.host):
            # Guard against DNS rebinding, where a web page points its own host name at this machine.
            return text_response(HTTPStatus.FORBIDDEN, "Use localhost in the address.")
        if request.method not in ("GET", "HEAD"):
            return text_response(HTTPStatus.METHOD_NOT_ALLOWED, "Use GET.")

        if page := self._pages.get(request.path.removesuffix("/")):
            return await page()
        return text_response(HTTPStatus.NOT_FOUND, "This port serves /metrics, /health and /ready.")


async def _read_request(reader: asyncio.StreamReader) -> Request | None:
    """Read a request.

    Return None as soon as the input is clearly not HTTP, so that TLS clients don't hang.
    """
    head = await reader.readexactly(1)
    try:
        while head[:1].isupper() and len(head) <= HEAD_BYTES_MAX:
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
