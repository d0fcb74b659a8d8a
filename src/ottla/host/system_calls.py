"""Wraps system calls that differ between Linux and macOS.

The wrappers that applications use also support Windows.
"""

import errno
import os
import select
import socket
import stat
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from typing import TYPE_CHECKING, Final

from ottla.host.windows import IS_WINDOWS

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

if not IS_WINDOWS:
    import fcntl
    import resource

Read = Callable[[int, memoryview, int], int]
_RWF_NOWAIT: Final = 8
_NO_FULL_SYNC: Final = (errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOTTY, errno.EINVAL)
_OPEN_FILES_WANTED: Final = (1_048_576, 10_240)
"""The limits to try, in order. macOS rejects the first one even if its hard limit is infinite."""


def full_sync(descriptor: int) -> None:
    """Make a file or directory survive a power cut.

    On macOS, `fsync` alone leaves the data in the drive's cache.
    """
    if not IS_WINDOWS and (command := getattr(fcntl, "F_FULLFSYNC", None)) is not None:
        try:
            fcntl.fcntl(descriptor, command)
        except OSError as error:
            if error.errno not in _NO_FULL_SYNC:  # network file systems may only support `fsync`
                raise
        else:
            return
    os.fsync(descriptor)


def _read_through_python(fd: int, target: memoryview, position: int) -> int:
    return os.preadv(fd, (target,), position, _RWF_NOWAIT)


def _read_through_c_library(fd: int, target: memoryview, position: int) -> int:
    """Call `preadv2` through ctypes, for Python builds that don't expose RWF_NOWAIT.

    The flag is missing on macOS, and in builds that target an old C library, such as conda-forge's.
    """
    return _preadv2()(fd, target, position)


@cache
def _preadv2() -> Read:
    import ctypes  # imported lazily, as other builds don't need it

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


read_nowait: Final[Read] = _read_through_python if hasattr(os, "RWF_NOWAIT") else _read_through_c_library
"""Read from a descriptor at a position into `target`, without blocking on the disk. Return the number of
bytes read.

Raises BlockingIOError if the first byte isn't cached, or another OSError if the system can't tell.
"""


@contextmanager
def private_file(content: bytes) -> Iterator[str]:
    """Yield the path to a temporary file that only this user can read. On Linux, it stays in memory."""
    from tempfile import mkstemp  # imported lazily, as nodes only need it for TLS

    if in_memory := getattr(os, "memfd_create", None):
        with os.fdopen(in_memory("private"), "wb") as file:
            file.write(content)
            file.flush()
            yield f"/dev/fd/{file.fileno()}"
        return

    descriptor, path = mkstemp()
    try:
        with os.fdopen(descriptor, "wb") as file:
            file.write(content)
        yield path
    finally:
        os.remove(path)  # noqa: PTH107  slow import


def user_id() -> str:
    """Return the current user's numeric id, or their login name on Windows."""
    return os.getlogin() if IS_WINDOWS else str(os.getuid())


def is_private(temporary: os.stat_result) -> bool:
    """Return whether only this user can access a temporary file.

    This is always true on Windows, which keeps temporary files in the user's profile.
    """
    is_shared = temporary.st_mode & (stat.S_IRWXG | stat.S_IRWXO)
    return IS_WINDOWS or (temporary.st_uid == os.getuid() and not is_shared)


def after_fork(reset: Callable[[], object]) -> None:
    """Call `reset` in the child after each fork. This does nothing on Windows, which can't fork."""
    if not IS_WINDOWS:
        os.register_at_fork(after_in_child=reset)


def open_files_limit() -> int | None:
    """Return how many files and sockets this process may open, or None if there is no limit."""
    if IS_WINDOWS:
        return None
    limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return None if limit == resource.RLIM_INFINITY else limit


def raise_open_files_limit() -> None:
    """Raise the soft limit on open files as far as allowed, as Java does.

    Many systems default to only 1,024.
    """
    if IS_WINDOWS:
        return

    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    for wanted in _OPEN_FILES_WANTED:
        limit = wanted if hard == resource.RLIM_INFINITY else min(wanted, hard)
        if soft == resource.RLIM_INFINITY or soft >= limit:
            return
        with suppress(ValueError, OSError):  # the process can still run with its current limit
            resource.setrlimit(resource.RLIMIT_NOFILE, (limit, hard))
            return


def has_hung_up(descriptor: int) -> bool:
    """Return whether the peer has closed a connection.

    macOS has no POLLRDHUP. It reports POLLHUP instead, but only if we poll for that event.
    """
    poll = select.poll()
    poll.register(descriptor, getattr(select, "POLLRDHUP", select.POLLHUP))
    return bool(poll.poll(0))


def stop_watching(loop: "AbstractEventLoop", descriptor: int) -> None:
    """Stop watching a socket for readability.

    This does nothing on Windows, where the event loop doesn't watch sockets for readability.
    """
    with suppress(NotImplementedError):
        loop.remove_reader(descriptor)


def in_connection_order(addresses: list[str]) -> list[str]:
    """Sort a host's addresses into the order in which to try them.

    On Windows, `::1` comes last, because a connection to it takes two seconds to be refused.
    """
    return sorted(addresses, key=lambda address: IS_WINDOWS and address == "::1")


def error_text(error: OSError) -> str:
    """Return the operating system's message for an error number, without asyncio's additions."""
    if IS_WINDOWS or error.errno is None or error.errno < 0:  # DNS errors are < 0
        return str(error.strerror).rstrip(".")
    return os.strerror(error.errno)


def enable_keepalive(connection: socket.socket, idle_s: int) -> None:
    """Enable TCP keepalive probes after the connection has been idle for `idle_s` seconds."""
    with suppress(OSError):  # macOS rejects options once the peer has reset the connection
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        if option := getattr(socket, "TCP_KEEPIDLE", None) or getattr(socket, "TCP_KEEPALIVE", None):
            connection.setsockopt(socket.IPPROTO_TCP, option, idle_s)


def peak_memory_bytes() -> int:
    """Return this process's peak resident set size."""
    unit_bytes = 1 if sys.platform == "darwin" else 1024
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * unit_bytes


def boot_id() -> str:
    """Return a string that changes on every boot, or an empty string on systems other than Linux."""
    try:
        with open("/proc/sys/kernel/random/boot_id", encoding="ascii") as file:  # noqa: PTH123  slow import
            return file.read().strip()
    except OSError:
        return ""
