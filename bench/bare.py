"""Minimal server in plain Python that does only the I/O and the checksums of a broker.

usage: python -m bench.bare PORT DIRECTORY CALLS

The budgets are multiples of the cost of this server. For each request it calls an empty function CALLS times.
Like a broker, it thus spends time in both the kernel and the interpreter, and a slow machine slows down both.
"""

import asyncio
import os
import sys
from pathlib import Path
from struct import Struct
from typing import cast

import uvloop
from crc32c import crc32c

_FETCH = 1
_SIZE = Struct(">i")
_RESPONSE = bytes(64)
_BUFFER_BYTES = 2 << 20


class Log:
    """An append-only file."""

    def __init__(self, path: Path) -> None:
        self._file = os.open(path, os.O_RDWR | os.O_CREAT)
        self._end = 0
        self._last = 0, 0

    def append(self, data: memoryview) -> None:
        crc32c(data)
        self._last = len(data), self._end
        self._end += os.pwrite(self._file, data, self._end)

    def last(self) -> bytes:
        return os.pread(self._file, *self._last)


class Connection(asyncio.BufferedProtocol):
    """Protocol that appends each request to the log. A fetch request returns the last appended request."""

    def __init__(self, log: Log, calls: int) -> None:
        self._log = log
        self._calls = calls
        self._buffer = bytearray(_BUFFER_BYTES)
        self._received_bytes = 0

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def get_buffer(self, _: int) -> memoryview:
        return memoryview(self._buffer)[self._received_bytes :]

    def buffer_updated(self, count: int) -> None:
        """Handle all complete requests in the buffer and send their responses with one write."""
        at = 0
        responses = []
        received = memoryview(self._buffer)
        self._received_bytes += count
        while self._received_bytes - at >= _SIZE.size:
            start = at + _SIZE.size
            end = start + _SIZE.unpack_from(received, at)[0]
            if end > self._received_bytes:
                break
            responses.append(self._respond(received[start:end]))
            at = end
        received[: self._received_bytes - at] = received[at : self._received_bytes]
        self._received_bytes -= at
        if responses:
            self._transport.write(b"".join(responses))

    def _respond(self, request: memoryview) -> bytes:
        for _ in range(self._calls):
            _do_nothing()
        if request[1] == _FETCH:
            records = self._log.last()
            return b"".join((_SIZE.pack(len(_RESPONSE) + len(records)), _RESPONSE, records))
        self._log.append(request)
        return _SIZE.pack(len(_RESPONSE)) + _RESPONSE


def _do_nothing() -> None:
    pass


async def serve(port: int, directory: Path, calls: int) -> None:
    """Accept connections until the process is killed."""
    log = Log(directory / "bare.log")
    loop = asyncio.get_running_loop()
    server = await loop.create_server(lambda: Connection(log, calls), "127.0.0.1", port, backlog=1_024)
    await server.serve_forever()


if __name__ == "__main__":
    uvloop.run(serve(int(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3])))
