"""Reuses the buffers of large frames once they are no longer referenced.

Without reuse, allocating and clearing memory took an eighth of the time spent on replication.
"""

from typing import Final

_LARGE_BYTES: Final = 64 * 1024
"""The size of the smallest buffer that is worth reusing."""
_KEPT_BYTES_MAX: Final = 4 * 1024 * 1024
"""The size of the largest buffer that is kept for reuse."""


class FrameMemory:
    """A pool of reusable buffers for code that creates one large frame after another."""

    __slots__ = ("_at_once", "_kept")

    def __init__(self, at_once: int = 1) -> None:
        """Create a pool for up to `at_once` frames that are in use at the same time."""
        self._at_once = at_once
        self._kept: list[bytearray] = []

    def take(self, size: int) -> memoryview:
        """Return an uninitialized buffer of `size` bytes.

        The pool reuses the buffer once no views of it remain.
        """
        if not _LARGE_BYTES <= size <= _KEPT_BYTES_MAX:
            return memoryview(bytearray(size))

        kept = self._kept
        for buffer in kept:
            if len(buffer) >= size and _is_free(buffer):
                return memoryview(buffer)[:size]

        if len(kept) == self._at_once:
            del kept[0]
        kept.append(bytearray(1 << (size - 1).bit_length()))
        return memoryview(kept[-1])[:size]

    def release(self) -> None:
        """Free the pooled buffers. Call this when no more large frames are expected."""
        self._kept.clear()


def _is_free(buffer: bytearray) -> bool:
    """Return whether the buffer has no views. Python refuses to resize a buffer that has views."""
    try:
        buffer.append(0)
    except BufferError:
        return False
    buffer.pop()
    return True
