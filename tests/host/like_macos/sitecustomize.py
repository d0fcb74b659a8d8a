"""Hides Linux-only features from any Python process with this directory on its PYTHONPATH."""

import errno
import fcntl
import os
import resource
import select
import selectors
import signal
import socket
import sys
from typing import Any

_NAMES = {
    os: "RWF_ O_TMPFILE O_DIRECT$ O_NOATIME O_PATH POSIX_FADV_ fdatasync posix_fadvise posix_fallocate pipe2"
    " sched_getaffinity sched_setaffinity pidfd_ memfd_ eventfd timerfd_ splice copy_file_range getrandom",
    socket: "TCP_KEEPIDLE TCP_CORK TCP_QUICKACK TCP_USER_TIMEOUT TCP_INFO SO_PEERCRED MSG_MORE SOCK_NONBLOCK",
    select: "epoll EPOLL POLLRDHUP",
    fcntl: "F_OFD_ F_SETPIPE_SZ F_GETPIPE_SZ",
    resource: "prlimit RUSAGE_THREAD",
    signal: "pidfd_ sigwaitinfo sigtimedwait",
}
"""The beginnings of names. `$` marks the end of one."""
_FOLDERS = ("/proc/", "/sys/", "/dev/shm/")
_F_FULLFSYNC = 51
_stat, _fcntl, _fsync = os.stat, fcntl.fcntl, os.fsync


def _refuse(path: object) -> None:
    if str(path).startswith((*_FOLDERS, "\0")):  # the last one is an abstract socket
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), path)


def _audit(event: str, arguments: tuple[Any, ...]) -> None:
    if event in ("open", "os.listdir", "os.scandir"):
        _refuse(arguments[0])
    elif event in ("socket.bind", "socket.connect"):
        _refuse(arguments[1])
    elif event == "ctypes.dlsym" and arguments[1] in ("preadv64v2", "mallopt", "prctl"):
        raise AttributeError(arguments[1])


def _stat_without_linux(path: Any, **options: Any) -> os.stat_result:
    _refuse(path)
    return _stat(path, **options)


def _fcntl_with_full_sync(descriptor: int, command: int, argument: Any = 0) -> Any:
    return _fsync(descriptor) if command == _F_FULLFSYNC else _fcntl(descriptor, command, argument)


def _weak_sync(_: int) -> None:
    raise AssertionError("on macOS, fsync does not survive a power cut")


if sys.platform == "linux":
    for module, names in _NAMES.items():
        for name in [name for name in vars(module) if f"{name}$".startswith(tuple(names.split()))]:
            delattr(module, name)
    vars(fcntl).update(F_FULLFSYNC=_F_FULLFSYNC, fcntl=_fcntl_with_full_sync)
    vars(os).update(stat=_stat_without_linux, fsync=_weak_sync)
    if hasattr(os, "process_cpu_count"):  # that of Linux calls `sched_getaffinity`
        vars(os).update(process_cpu_count=os.cpu_count)
    vars(selectors).update(DefaultSelector=selectors.PollSelector)
    sys.addaudithook(_audit)
