"""A TCP connection that sends and receives MLLP frames."""

import asyncio
from contextlib import nullcontext, suppress

from ottla.connect.connectors.hl7.frames import Frame, FrameDecoder
from ottla.host.system_calls import enable_keepalive

_READ_BYTES = 2**16
_KEEPALIVE_S = 60


class Connection:
    """An MLLP connection. Its methods raise OSError if the connection fails."""

    def __init__(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, decoder: FrameDecoder
    ) -> None:
        self._reader = reader
        self._writer = writer
        self._decoder = decoder
        self.peer = str((writer.get_extra_info("peername") or ["an unknown address"])[0])

        # Keep-alives stop firewalls from dropping a connection that is idle for hours.
        if not writer.is_closing() and (sock := writer.get_extra_info("socket")):
            writer.transport.set_write_buffer_limits(1, 0)  # so `close` can't drop data after a `send`
            enable_keepalive(sock, _KEEPALIVE_S)

    @property
    def is_closed(self) -> bool:
        return self._reader.at_eof() or self._writer.is_closing()

    async def receive(self, pause_s_max: float | None = None) -> Frame | None:
        """Return the next frame, or None if the peer has closed the connection.

        Raises Hl7Error if the data isn't MLLP, or TimeoutError if the peer stalls in the middle of a frame.
        """
        while (frame := self._decoder.next_frame()) is None:
            is_timed = pause_s_max is not None and self._decoder.is_in_frame
            async with asyncio.timeout(pause_s_max) if is_timed else nullcontext():
                data = await self._read()
            if not data:
                return None
            self._decoder.feed(data)
        return frame

    async def send(self, frames: bytes) -> None:
        if self._writer.is_closing():
            raise ConnectionResetError
        self._writer.write(frames)
        await self._writer.drain()

    def stop_sending(self) -> None:
        """Tell the peer that no more frames will follow. Does nothing over TLS, which can't half-close."""
        if not self._writer.is_closing() and self._writer.can_write_eof():
            with suppress(OSError):
                self._writer.write_eof()

    def close(self) -> None:
        """Abort the connection, because a graceful TLS shutdown would wait for the peer."""
        self._writer.transport.abort()

    async def _read(self) -> bytes:
        return await self._reader.read(_READ_BYTES)
