"""Buffers for incoming requests. Connections share one buffer unless they hold a partial frame.

Whenever the buffers' total size exceeds their budget, a connection is given only enough memory for its first
request.

Large buffers are page-aligned. Buffers from `malloc` start 16 bytes past a page boundary, and some processors
take up to ten times as long to copy the kernel's page-aligned data into them.
"""

from mmap import ACCESS_COPY, mmap
from typing import Final

from ottla.server.runtime.memory_budget import RECEIVE_BUFFERS_BYTES_MAX

SHARED_BYTES: Final = 256 * 1024
_POOLED_BYTES_MAX: Final = 4 * 1024 * 1024
_FIRST_BYTES: Final = 16 * 1024
SIZE_BYTES: Final = 4
"""The size of the length prefix at the start of each frame."""


class ReceiveBuffers:
    """Buffers that grow as bytes arrive, so that a large size prefix alone doesn't reserve memory."""

    def __init__(self) -> None:
        self.shared = _pages(SHARED_BYTES)
        self.readable = self.shared
        """The part of `shared` that a single read may fill.

        This limits how many bytes a connection may end up having to keep.
        """
        self._spare: memoryview | None = None
        self._held_bytes = 0

    def hold(self, data: memoryview, frame_bytes: int) -> memoryview:
        """Copy `data` into a larger buffer, and return that buffer.

        `data` is the beginning of a frame whose full size is `frame_bytes`.
        """
        data_bytes = len(data)
        spare = self._spare if self._held_bytes <= RECEIVE_BUFFERS_BYTES_MAX else None
        if spare is not None and _FIRST_BYTES < max(frame_bytes, data_bytes) <= len(spare):
            buffer = spare
            self._spare = None
        else:
            size = max(data_bytes, min(frame_bytes, max(2 * data_bytes, _FIRST_BYTES)))
            buffer = memoryview(bytearray(size)) if size < SHARED_BYTES else _pages(size)

        buffer[:data_bytes] = data
        self._count(len(buffer))
        return buffer

    def enlarge(self, buffer: memoryview, frame_bytes: int) -> memoryview:
        """Replace a full buffer with a larger one, and return the new buffer."""
        self._count(-len(buffer))
        return self.hold(buffer, frame_bytes if frame_bytes > len(buffer) else len(buffer) + _FIRST_BYTES)

    def release(self, buffer: memoryview) -> None:
        """Release a buffer.

        One large buffer is kept for reuse, because allocating a buffer costs more than filling it.
        """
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
