"""Reads lines from standard input without blocking the event loop."""

import asyncio
import threading
from collections.abc import AsyncIterator
from queue import SimpleQueue

from ottla.cli.java.exceptions import JavaException
from ottla.config.text_files import LINE_BYTES_MAX, describe_long_line

_STDIN = 0
_CHUNK = 65_536


async def arriving_lines() -> AsyncIterator[list[bytes]]:
    """Yield the lines that arrive together, without their line endings, which may be LF, CR or CRLF."""
    chunks = _Chunks()
    rest = bytearray()
    ended_with_cr = False
    count = 0

    while chunk := await chunks.next():
        fresh = chunk.removeprefix(b"\n") if ended_with_cr else chunk
        ended_with_cr = chunk.endswith(b"\r")
        *lines, start = fresh.replace(b"\r\n", b"\n").replace(b"\r", b"\n").split(b"\n")
        if lines:
            lines[0] = bytes(rest) + lines[0]
            rest.clear()
            count += len(lines)
            yield lines

        rest += start
        if len(rest) > LINE_BYTES_MAX:
            raise JavaException(describe_long_line(count + 1), "java.io.IOException")

    if rest:
        yield [bytes(rest)]


class _Chunks:
    """Reads standard input on demand, in a daemon thread so that a blocked read doesn't delay exit."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._pending_reads: SimpleQueue[asyncio.Future[bytes]] = SimpleQueue()
        threading.Thread(target=self._read, daemon=True).start()

    async def next(self) -> bytes:
        """Return the next chunk, or b"" at the end of the input."""
        future: asyncio.Future[bytes] = self._loop.create_future()
        self._pending_reads.put(future)
        return await future

    def _read(self) -> None:
        # Use a file object because, unlike `os.read`, it returns UTF-8 from a Windows console.
        with open(_STDIN, "rb", buffering=0, closefd=False) as stdin:
            while True:
                future = self._pending_reads.get()
                chunk = stdin.read(_CHUNK)
                self._loop.call_soon_threadsafe(_settle, future, chunk)
                if not chunk:
                    return


def _settle(future: "asyncio.Future[bytes]", chunk: bytes) -> None:
    if not future.done():
        future.set_result(chunk)
