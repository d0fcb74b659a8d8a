"""Bytes that a connection has received but not yet processed: a partial frame, or waiting requests.

The connection keeps reading until it holds one complete frame, so that it notices if the peer disconnects.
However, the rest of a large frame is read only if two conditions hold: the request could start as soon as it
is complete, and the client is within its memory limit.
"""

import asyncio
from struct import Struct
from typing import Final

from ottla.protocol.authorization import Session
from ottla.protocol.wire.index import REQUESTS
from ottla.server.network.receive_buffers import SIZE_BYTES, ReceiveBuffers
from ottla.server.network.request_memory import SMALL_BYTES_MAX, RequestMemory

_SIZE: Final = Struct(">i").unpack_from
_PRODUCE_KEY: Final = REQUESTS["produce"].key.to_bytes(2)


class WaitingRequests:
    """A connection's unprocessed bytes, which always start with a frame's size prefix."""

    __slots__ = ("_buffers", "_memory", "buffer", "is_reading_paused", "size", "transport")
    transport: asyncio.Transport

    def __init__(self, buffers: ReceiveBuffers, memory: RequestMemory) -> None:
        self._buffers = buffers
        self._memory = memory
        self.buffer: memoryview | None = None
        """The buffer that holds the waiting bytes, or None if there aren't any."""
        self.size = 0
        """The number of waiting bytes, which are stored at the start of `buffer`."""
        self.is_reading_paused = False

    @property
    def data(self) -> memoryview:
        assert self.buffer is not None, "only used while bytes are waiting"
        return self.buffer[: self.size]

    @property
    def has_produce_request(self) -> bool:
        """Whether the first frame is a complete produce request."""
        return self.buffer is not None and _is_complete(self.data) and is_produce(self.data, 0)

    def free_space(self) -> memoryview:
        """Return the memory for the next read. The caller must add the number of bytes read to `size`."""
        buffer = self.buffer
        assert buffer is not None, "only used while bytes are waiting"
        if self.size == len(buffer):
            buffer = self.buffer = self._buffers.enlarge(buffer, SIZE_BYTES + frame_size(buffer, 0))
        return buffer[self.size :]

    def release_if_complete(self, session: Session) -> None:
        """Stop counting the first frame against the client's memory limit, if all of it has arrived.

        `keep` counts only large frames, and only while they are incomplete.
        """
        is_large = self.size > SMALL_BYTES_MAX
        if is_large and _is_complete(self.data):
            self._memory.release(session, self.transport)

    def keep(self, data: memoryview, start: int, session: Session, *, may_start: bool) -> None:
        """Keep the bytes in `data` from `start` onwards, and decide whether to read more.

        If some bytes are already waiting, `data` must be those same bytes. `may_start` indicates whether the
        request at `start` can start as soon as it is complete.
        """
        if start == len(data):
            self.clear()
            self._resume_reading()
            return

        rest = data[start:]
        size = frame_size(data, start)
        if start or self.buffer is None:
            buffer = self._buffers.hold(rest, SIZE_BYTES + size)
            self.clear()
            self.buffer = buffer
            self.size = len(rest)

        if len(rest) >= SIZE_BYTES + size:
            self._pause_reading()
        elif size <= SMALL_BYTES_MAX:
            self._resume_reading()
        elif may_start and not self.transport.is_closing():
            self._resume_reading()
            self._memory.hold(session, self.transport, len(rest))
        else:
            self._memory.release(session, self.transport)
            self._pause_reading()

    def clear(self) -> None:
        """Drop the waiting bytes."""
        if self.buffer is not None:
            self._buffers.release(self.buffer)
        self.buffer = None
        self.size = 0

    def _pause_reading(self) -> None:
        if not self.is_reading_paused and not self.transport.is_closing():
            self.is_reading_paused = True
            self.transport.pause_reading()

    def _resume_reading(self) -> None:
        if self.is_reading_paused and not self.transport.is_closing():
            self.is_reading_paused = False
            self.transport.resume_reading()


def frame_size(data: memoryview, start: int) -> int:
    """Return the declared size of the frame at `start`, or 0 if its size prefix hasn't arrived yet."""
    return int(_SIZE(data, start)[0]) if len(data) - start >= SIZE_BYTES else 0


def is_produce(data: memoryview, start: int) -> bool:
    """Return whether the frame at `start` is known to be a produce request."""
    key_start = start + SIZE_BYTES
    return data[key_start : key_start + len(_PRODUCE_KEY)] == _PRODUCE_KEY


def _is_complete(data: memoryview) -> bool:
    return len(data) >= SIZE_BYTES + frame_size(data, 0)
