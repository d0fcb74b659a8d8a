"""Parses one connection's requests, enforcing limits on their headers."""

import asyncio
import logging
from typing import Final

from aiohttp import EMPTY_PAYLOAD, StreamReader, web

_SILENT = logging.Logger("aiohttp", logging.CRITICAL + 1)
"""A silent logger for aiohttp, which would otherwise log the content of malformed requests."""
_FIELD_BYTES_MAX: Final = 2**15
"""The size limit for one header. It is generous because a token can list hundreds of groups."""
_HEADERS_BYTES_MAX: Final = 2 * _FIELD_BYTES_MAX


class HttpProtocol(web.RequestHandler):
    """aiohttp's protocol, with an added limit on unfinished headers and pipelined requests."""

    def __init__(self, server: web.Server, line_bytes_max: int) -> None:
        super().__init__(
            server,
            loop=asyncio.get_running_loop(),
            access_log=None,  # type: ignore[arg-type]  # aiohttp documents None
            logger=_SILENT,
            auto_decompress=False,
            max_line_size=line_bytes_max,
            max_field_size=_FIELD_BYTES_MAX,
            max_headers=64,
        )
        self._backlog_bytes_max = line_bytes_max + _HEADERS_BYTES_MAX
        self._backlog_bytes = 0
        """How many consecutive bytes have arrived while the connection had a backlog. A backlog means
        unfinished headers, or several pipelined requests waiting."""
        self._last_body: StreamReader = EMPTY_PAYLOAD

    def data_received(self, data: bytes) -> None:
        before = self._progress()
        super().data_received(data)
        if self._messages:
            _, self._last_body = self._messages[-1]

        is_backlog = self._progress() == before or len(self._messages) > 1
        self._backlog_bytes = self._backlog_bytes + len(data) if is_backlog else 0
        if self._backlog_bytes > self._backlog_bytes_max and self.transport is not None:
            self.transport.abort()

    def connection_lost(self, exc: BaseException | None) -> None:
        super().connection_lost(exc)
        self._last_body = EMPTY_PAYLOAD  # breaks a reference cycle

    def _progress(self) -> tuple[int, int]:
        return len(self._messages), self._last_body.total_bytes
