"""Reads lines from standard input without blocking the event loop."""

import asyncio
import threading
from collections.abc import AsyncIterator, Callable
from queue import SimpleQueue

_STDIN = 0
_CHUNK = 65_536


async def lines(before_each: Callable[[], None]) -> AsyncIterator[str]:
    """Yield lines without their ends: a line feed, a carriage return, or both.

    `before_each` is called before waiting for a line, to print a prompt.
    """
    chunks = _Chunks()
    rest = b""
    skip_feed = False
    before_each()
    while True:
        chunk = await chunks.next()
        if skip_feed and chunk.startswith(b"\n"):
            chunk = chunk[1:]
            skip_feed = False
            if not chunk:
                continue
        *whole, rest = (rest + chunk).replace(b"\r\n", b"\n").replace(b"\r", b"\n").split(b"\n")
        skip_feed = chunk.endswith(b"\r")
        for line in whole:
            yield line.decode("utf-8", "replace")
            before_each()
        if not chunk:
            if rest:
                yield rest.decode("utf-8", "replace")
                before_each()
            return


class _Chunks:
    """Reads chunks on request, in a thread that does not keep the process alive."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._asked: SimpleQueue[asyncio.Future[bytes]] = SimpleQueue()
        threading.Thread(target=self._read, daemon=True).start()

    async def next(self) -> bytes:
        """Return the next bytes, or b"" at the end."""
        future: asyncio.Future[bytes] = self._loop.create_future()
        self._asked.put(future)
        return await future

    def _read(self) -> None:
        # Unlike `os.read`, a file object returns UTF-8 from a console of Windows.
        with open(_STDIN, "rb", buffering=0, closefd=False) as stdin:
            while True:
                future = self._asked.get()
                chunk = stdin.read(_CHUNK)
                self._loop.call_soon_threadsafe(_settle, future, chunk)
                if not chunk:
                    return


def _settle(future: "asyncio.Future[bytes]", chunk: bytes) -> None:
    if not future.done():
        future.set_result(chunk)
