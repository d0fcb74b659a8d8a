"""Keeps the C library's allocator from holding freed memory for each thread."""

import ctypes
from typing import Final

_M_ARENA_MAX: Final = -8


def share_one_arena() -> None:
    """Do what `MALLOC_ARENA_MAX=1` does, if the C library has that setting. Call it before threads start.

    Any thread may download a block of history. With glibc's arena for each thread, only that thread could
    reuse the memory of the block, so each arena would grow to a large part of the cache.
    """
    if mallopt := getattr(ctypes.CDLL(None), "mallopt", None):
        mallopt(_M_ARENA_MAX, 1)
