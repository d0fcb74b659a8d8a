"""Reads from the page cache without waiting for the disk: Linux's `preadv2` with `RWF_NOWAIT`."""

import errno
import os
from collections.abc import Callable
from typing import Final

_RWF_NOWAIT: Final = 8
Read = Callable[[int, memoryview, int], int]


def _through_python(fd: int, target: memoryview, position: int) -> int:
    return os.preadv(fd, (target,), position, _RWF_NOWAIT)


def _through_c_library() -> Read:
    """Python lacks the call if it was built for an old C library, as that of conda-forge is."""
    import ctypes  # other builds don't load it

    preadv2 = getattr(ctypes.CDLL(None, use_errno=True), "preadv64v2", None)
    iovec = ctypes.c_size_t * 2

    def read(fd: int, target: memoryview, position: int) -> int:
        if preadv2 is None:
            raise OSError(errno.ENOSYS, os.strerror(errno.ENOSYS))
        address = ctypes.addressof(ctypes.c_char.from_buffer(target)) if target else 0
        count: int = preadv2(fd, iovec(address, len(target)), 1, ctypes.c_int64(position), _RWF_NOWAIT)
        if count < 0:
            raise OSError(code := ctypes.get_errno(), os.strerror(code))
        return count

    return read


read_nowait: Final[Read] = _through_python if hasattr(os, "RWF_NOWAIT") else _through_c_library()
"""Fill `target` from a position of a descriptor, and return the number of bytes.

Raises BlockingIOError if the first byte is not cached, and another OSError if the system can't tell.
"""
