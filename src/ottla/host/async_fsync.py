"""Asynchronous `fdatasync` using Linux's native AIO (io_submit(2)). Other systems don't support it.

The C library doesn't wrap these system calls. Unlike io_uring, they are allowed by default in container
runtimes.
"""

import ctypes
import errno
import os
import sys
from collections.abc import Sequence
from contextlib import suppress
from struct import Struct
from typing import Final, NamedTuple


class _CallNumbers(NamedTuple):
    """The system call numbers for one architecture."""

    io_setup: int
    io_destroy: int
    io_submit: int
    io_getevents: int


_CALL_NUMBERS: Final = {
    ("Linux", "x86_64"): _CallNumbers(io_setup=206, io_destroy=207, io_submit=209, io_getevents=208),
    ("Linux", "aarch64"): _CallNumbers(io_setup=0, io_destroy=1, io_submit=2, io_getevents=4),
}
_IOCB: Final = Struct("<Q8xH2xI32xII")
"""`struct iocb`: aio_data, aio_lio_opcode, aio_fildes, aio_flags and aio_resfd."""
_IO_EVENT: Final = Struct("<Q8xq8x")
"""`struct io_event`: data and res."""
_IOCB_CMD_FDSYNC: Final = 3
_IOCB_FLAG_RESFD: Final = 1


class AsyncFsync:
    """A context in which the kernel runs up to `capacity` fsyncs in parallel."""

    def __init__(self, capacity: int) -> None:
        """Create the context. Raises OSError if asynchronous I/O is unavailable or not permitted."""
        system = os.uname()
        numbers = _CALL_NUMBERS.get((system.sysname, system.machine))
        if numbers is None or sys.maxsize < 2**32 or not hasattr(os, "eventfd"):
            raise OSError(errno.ENOSYS, os.strerror(errno.ENOSYS))

        self._numbers = numbers
        self._syscall = ctypes.CDLL(None, use_errno=True).syscall
        self._syscall.argtypes = [ctypes.c_long] * 6
        self._capacity = capacity
        self._events = ctypes.create_string_buffer(capacity * _IO_EVENT.size)
        self._requests = ctypes.create_string_buffer(capacity * _IOCB.size)
        addresses = (ctypes.addressof(self._requests) + index * _IOCB.size for index in range(capacity))
        self._pointers = (ctypes.c_void_p * capacity)(*addresses)

        self._context = ctypes.c_long()
        # These are the same values as the EFD_ flags, which mypy doesn't know about on macOS.
        self.eventfd = os.eventfd(0, os.O_CLOEXEC | os.O_NONBLOCK)
        """A file descriptor that becomes readable when an fsync completes."""
        try:
            self._call(numbers.io_setup, capacity, ctypes.addressof(self._context))
        except OSError:
            os.close(self.eventfd)
            raise

    def submit(self, syncs: Sequence[tuple[int, int]]) -> int:
        """Start an fsync for each (token, descriptor) pair. The caller may then close the descriptors.

        Return the number of fsyncs started, since the kernel stops at the first one that it rejects. Raises
        OSError if none could be started.
        """
        for index, (token, descriptor) in enumerate(syncs):
            fields = token, _IOCB_CMD_FDSYNC, descriptor, _IOCB_FLAG_RESFD, self.eventfd
            _IOCB.pack_into(self._requests, index * _IOCB.size, *fields)
        return self._call(
            self._numbers.io_submit, self._context.value, len(syncs), ctypes.addressof(self._pointers)
        )

    def collect(self, *, at_least: int = 0) -> list[tuple[int, OSError | None]]:
        """Return the token and error for each completed fsync.

        This blocks until `at_least` fsyncs have completed.
        """
        with suppress(BlockingIOError):
            os.read(self.eventfd, 8)  # resets its 64-bit counter

        events = ctypes.addressof(self._events)
        count = self._call(self._numbers.io_getevents, self._context.value, at_least, self._capacity, events)
        return [
            (token, OSError(-result, os.strerror(-result)) if result < 0 else None)
            for token, result in _IO_EVENT.iter_unpack(self._events.raw[: count * _IO_EVENT.size])
        ]

    def close(self) -> None:
        """Wait for all fsyncs, and free the context."""
        self._call(self._numbers.io_destroy, self._context.value)
        os.close(self.eventfd)

    def _call(self, number: int, *arguments: int) -> int:
        """Make a system call, retrying if a signal interrupts it. Omitted arguments default to zero."""
        while (result := self._syscall(number, *arguments, *[0] * (5 - len(arguments)))) < 0:
            if (code := ctypes.get_errno()) != errno.EINTR:
                raise OSError(code, os.strerror(code))
        return int(result)
