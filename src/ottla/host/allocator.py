"""Keeps the C library's allocator from holding freed memory for each thread."""

import sys
from importlib.util import find_spec
from typing import Final

_M_ARENA_MAX: Final = -8


def share_one_arena() -> None:
    """Do what `MALLOC_ARENA_MAX=1` does, if the C library has that setting. Call it before threads start.

    Any thread may download from an object store. With glibc's arena for each thread, only that thread could
    reuse the download's memory, so each arena would grow to a large part of the cache or read-ahead buffer.
    """
    if sys.platform != "linux" or not find_spec("_ctypes"):
        return
    import ctypes

    if mallopt := getattr(ctypes.CDLL(None), "mallopt", None):
        mallopt(_M_ARENA_MAX, 1)
