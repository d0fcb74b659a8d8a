"""A connection from a sender, which keeps every byte received even after a TCP reset.

A reset happens when a sender closes its socket without reading the acknowledgements. Normally, asyncio would
then drop the unread bytes in both its own buffer and the operating system's.
"""

import asyncio
import os
import socket
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from ottla.connect.connectors.hl7.connection import Connection
from ottla.connect.connectors.hl7.frames import COMMIT_ACK, COMMIT_NAK, Frame, FrameDecoder
from ottla.schemas.hl7.errors import Hl7Error

_READ_AHEAD_BYTES: Final = 2**20
_RELEASE_2: Final = "The sender uses MLLP release 2, which isn't supported. Switch it to release 1."


class _Reader(asyncio.StreamReader):
    def set_exception(self, exc: object) -> None:
        self.feed_eof()


def inbound_protocol(
    accept: Callable[[asyncio.StreamReader, asyncio.StreamWriter], None],
) -> asyncio.Protocol:
    """Return a protocol whose reader treats an error as the end of the stream."""
    return asyncio.StreamReaderProtocol(_Reader(_READ_AHEAD_BYTES), accept)


class Inbound(Connection):
    """An accepted connection.

    It duplicates the socket, so that it can keep reading after asyncio closes the original socket.
    """

    def __init__(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, decoder: FrameDecoder
    ) -> None:
        super().__init__(reader, writer, decoder)
        self._socket = socket.socket(fileno=os.dup(writer.get_extra_info("socket").fileno()))
        self._has_tls = writer.get_extra_info("sslcontext") is not None
        self._has_ended = False

    async def next_frame(self, pause_s_max: float) -> Frame | None:
        """Return the next frame, or None at EOF. Incomplete input becomes a final frame with an error."""
        if self._has_ended:
            return None
        # Stop as soon as the data isn't MLLP: a malicious web page could embed a frame in an HTTP request.
        with suppress(Hl7Error, TimeoutError):
            if frame := await self.receive(pause_s_max):
                if frame.data in (COMMIT_ACK, COMMIT_NAK):
                    # The sender would confirm our rejection with another such frame, and so on forever.
                    return Frame(frame.data, Hl7Error(_RELEASE_2), is_stray=True)
                return frame
        self._has_ended = True
        return self._decoder.rest()

    def stop_receiving(self) -> None:
        """Stop accepting data, so that the connection ends once the bytes already received are read."""
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RD)

    def close(self) -> None:
        super().close()
        self._socket.close()

    async def _read(self) -> bytes:
        data = await super()._read()
        if not data and not self._has_tls:
            with suppress(OSError):
                return self._socket.recv(_READ_AHEAD_BYTES, socket.MSG_DONTWAIT)
        return data
