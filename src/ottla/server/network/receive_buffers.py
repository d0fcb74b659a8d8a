"""Memory for received requests: one buffer for all connections without an incomplete frame.

While all buffers together exceed their budget, a connection gets only the memory for its first request.

Large buffers start at a page boundary. Buffers from `malloc` start 16 bytes after a boundary, and some
processors take up to ten times as long to copy the kernel's page-aligned data there.
"""

from mmap import ACCESS_COPY, mmap
from typing import Final

from ottla.server.runtime.memory_budget import RECEIVE_BUFFERS_BYTES_MAX

SHARED_BYTES: Final = 256 * 1024
_POOLED_BYTES_MAX: Final = 4 * 1024 * 1024
_FIRST_BYTES: Final = 16 * 1024
SIZE_BYTES: Final = 4
"""Size of the length at the beginning of each frame."""


class ReceiveBuffers:
    """Buffers that grow as bytes arrive. A client can't reserve memory by announcing a large frame."""

    def __init__(self) -> None:
        self.shared = _pages(SHARED_BYTES)
        self.readable = self.shared
        """The part of `shared` that one read may fill.

        It limits the bytes that a connection may have to keep.
        """
        self._spare: memoryview | None = None
        self._held_bytes = 0

    def hold(self, data: memoryview, frame_bytes: int) -> memoryview:
        """Copy `data`, the beginning of a frame of `frame_bytes`, into a larger buffer and return that."""
        held = len(data)
        spare = self._spare if self._held_bytes <= RECEIVE_BUFFERS_BYTES_MAX else None
        if spare is not None and _FIRST_BYTES < max(frame_bytes, held) <= len(spare):
            buffer = spare
            self._spare = None
        else:
            size = max(held, min(frame_bytes, max(2 * held, _FIRST_BYTES)))
            buffer = memoryview(bytearray(size)) if size < SHARED_BYTES else _pages(size)
        buffer[:held] = data
        self._count(len(buffer))
        return buffer

    def enlarge(self, buffer: memoryview, frame_bytes: int) -> memoryview:
        """Return a larger buffer in place of a full one."""
        self._count(-len(buffer))
        return self.hold(buffer, frame_bytes if frame_bytes > len(buffer) else len(buffer) + _FIRST_BYTES)

    def give_back(self, buffer: memoryview) -> None:
        """Keep one large buffer for reuse, because allocating it costs more than filling it."""
        self._count(-len(buffer))
        if SHARED_BYTES <= len(buffer) <= _POOLED_BYTES_MAX:
            self._spare = buffer

    def _count(self, added_bytes: int) -> None:
        self._held_bytes += added_bytes
        self.readable = (
            self.shared if self._held_bytes <= RECEIVE_BUFFERS_BYTES_MAX else self.shared[:_FIRST_BYTES]
        )


def _pages(size: int) -> memoryview:
    return memoryview(mmap(-1, size, access=ACCESS_COPY))  # private and anonymous
