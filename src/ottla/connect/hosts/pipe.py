"""Carries messages between a worker and one of its child processes."""

import asyncio
import pickle
import socket
from typing import Any, Final, Self

_SIZE_BYTES: Final = 4


class Pipe:
    """One end of a socket pair. A message is a tuple whose first element names its kind."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    @classmethod
    async def open(cls, end: socket.socket) -> Self:
        return cls(*await asyncio.open_unix_connection(sock=end))

    def send(self, *message: object) -> None:
        """Send a message, unless the pipe is closed."""
        data = pickle.dumps(message)
        if not self._writer.is_closing():
            self._writer.write(len(data).to_bytes(_SIZE_BYTES) + data)

    async def receive(self) -> tuple[Any, ...] | None:
        """Return the next message, or None if the other process has exited."""
        try:
            size = int.from_bytes(await self._reader.readexactly(_SIZE_BYTES))
            data = await self._reader.readexactly(size)
        except (asyncio.IncompleteReadError, ConnectionError):
            return None
        message: tuple[Any, ...] = pickle.loads(data)  # noqa: S301  # the peer has the same privileges
        return message

    def close(self) -> None:
        self._writer.transport.abort()
