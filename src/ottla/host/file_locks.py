"""Locks on files. The operating system releases a lock when its file is closed or its process exits."""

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
    """Lock a file until it is closed. Returns False if it is locked already, also by this process."""
    if sys.platform == "win32":
        import ctypes
        import msvcrt

        # `msvcrt.locking` does not say reliably why it fails. The locked byte, the first, need not exist.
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
    """Take the kind of lock that Java's `FileLock` takes on Unix. Raises OSError."""
    fcntl.lockf(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)


def touch(file: IO[Any]) -> None:
    """Set the modification time of an open file to now."""
    os.utime(file.name if IS_WINDOWS else file.fileno())


def delete_under_lock(directory: os.PathLike[str], lock: AbstractContextManager[object]) -> None:
    """Delete a directory that contains its lock file. Windows deletes that file only once it is closed."""
    with lock:
        shutil.rmtree(directory, ignore_errors=IS_WINDOWS)
    if IS_WINDOWS:
        shutil.rmtree(directory)
