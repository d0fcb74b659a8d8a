"""Stops the C library's allocator from keeping a separate pool of freed memory for each thread."""

import sys
from importlib.util import find_spec
from typing import Final

_M_ARENA_MAX: Final = -8


def share_one_arena() -> None:
    """Apply `MALLOC_ARENA_MAX=1`, if the C library supports it. Call this before starting any threads.

    Any thread may download from an object store. With glibc's per-thread arenas, only the downloading thread
    could reuse that memory, so every arena would grow to a large fraction of the size of the cache or
    read-ahead buffer.
    """
    if sys.platform != "linux" or not find_spec("_ctypes"):
        return

    import ctypes

    if mallopt := getattr(ctypes.CDLL(None), "mallopt", None):
        mallopt(_M_ARENA_MAX, 1)
