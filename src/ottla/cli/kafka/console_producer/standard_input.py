"""Reads lines from standard input without blocking the event loop."""

import asyncio
import threading
from collections.abc import AsyncIterator, Callable
from queue import SimpleQueue

_STDIN = 0
_CHUNK = 65_536


async def lines(before_each: Callable[[], None]) -> AsyncIterator[bytes]:
    """Yield each line without its line ending, which may be LF, CR or CRLF.

    `before_each` is called before waiting for each line, so that the caller can print a prompt.
    """
    chunks = _Chunks()
    rest = b""
    ended_with_cr = False

    before_each()
    while True:
        chunk = await chunks.next()
        if ended_with_cr and chunk.startswith(b"\n"):
            chunk = chunk[1:]
            ended_with_cr = False
            if not chunk:
                continue

        *complete_lines, rest = (rest + chunk).replace(b"\r\n", b"\n").replace(b"\r", b"\n").split(b"\n")
        ended_with_cr = chunk.endswith(b"\r")
        for line in complete_lines:
            yield line
            before_each()

        if not chunk:
            if rest:
                yield rest
                before_each()
            return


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
