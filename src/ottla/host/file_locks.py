"""File locks, which the operating system releases when the file is closed or the process exits."""

import os
import shutil
import sys
from contextlib import AbstractContextManager
from typing import IO, Any, Final

from ottla.host.windows import IS_WINDOWS

if not IS_WINDOWS:
    import fcntl

_ERROR_LOCK_VIOLATION: Final = 33


def try_lock(file: IO[Any]) -> bool:
    """Lock a file until it is closed. Return False if it is already locked, even by this process."""
    if sys.platform == "win32":
        import ctypes
        import msvcrt

        # Use LockFile, because `msvcrt.locking` doesn't reliably report why it failed. We lock the first
        # byte, which doesn't have to exist.
        handle = ctypes.c_void_p(msvcrt.get_osfhandle(file.fileno()))
        is_locked = ctypes.WinDLL("kernel32", use_last_error=True).LockFile(handle, 0, 0, 1, 0)
        if not is_locked and ctypes.get_last_error() != _ERROR_LOCK_VIOLATION:
            raise ctypes.WinError(ctypes.get_last_error())
        return bool(is_locked)

    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def lock_like_java(descriptor: int) -> None:
    """Acquire the same kind of lock that Java's `FileLock` uses on Unix. Raises OSError."""
    fcntl.lockf(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)


def touch(file: IO[Any]) -> None:
    """Set an open file's modification time to the current time."""
    os.utime(file.name if IS_WINDOWS else file.fileno())


def delete_under_lock(directory: os.PathLike[str], lock: AbstractContextManager[object]) -> None:
    """Delete a directory that contains its own lock file.

    Windows can't delete the lock file until it has been closed.
    """
    with lock:
        shutil.rmtree(directory, ignore_errors=IS_WINDOWS)
    if IS_WINDOWS:
        shutil.rmtree(directory)
