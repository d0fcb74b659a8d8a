"""A FUSE server whose root is a single disk image file: `python disk_server.py FUSE_FD IMAGE_FD`.

The line `hang` on standard input blocks all writes and fsyncs. Any other line releases them. So does the end
of the input, because a process that is waiting for this disk can't even be killed. The server exits when the
file is unmounted. The messages are defined in `linux/fuse.h`, version 7.28.
"""

import errno
import os
import signal
import stat
import sys
from contextlib import suppress
from enum import IntEnum
from struct import Struct
from threading import Event, Thread

_REQUEST = Struct("=4xIQ24x")  # operation, id
_RESPONSE = Struct("=IiQ")  # length, negative errno, id
_TRANSFER = Struct("=8xQI20x")  # position, size
_INITIALIZED = Struct("=II4xI4xI40x")  # major and minor version, flags, largest write
_ATTRIBUTES = Struct("=16xQQ44xII20x")  # inode, size, mode, links
_OPENED = Struct("=8xI4x")  # flags
_WRITTEN = Struct("=I4x")  # size
_STATISTICS = Struct("=40xI36x")  # size of a block
_BIG_WRITES = 1 << 5
_DIRECT_IO = 1
_WRITE_BYTES_MAX = 128 * 1024


class Operation(IntEnum):
    GETATTR = 3
    OPEN = 14
    READ = 15
    WRITE = 16
    STATFS = 17
    FSYNC = 20
    INIT = 26


def serve(fuse: int, image: int, is_working: Event) -> None:
    while request := _next_request(fuse):
        operation, request_id = _REQUEST.unpack_from(request)
        if operation in (Operation.WRITE, Operation.FSYNC):
            is_working.wait()
        result = _perform(operation, request[_REQUEST.size :], image)
        error = -errno.ENOSYS if result is None else 0
        body = result or b""
        with suppress(FileNotFoundError):  # the kernel does not wait for this response
            os.write(fuse, _RESPONSE.pack(_RESPONSE.size + len(body), error, request_id) + body)


def _next_request(fuse: int) -> bytes | None:
    """Return the next request, or None after the unmount."""
    try:
        return os.read(fuse, 2 * _WRITE_BYTES_MAX)
    except OSError as error:
        if error.errno != errno.ENODEV:
            raise
        return None


def _perform(operation: int, arguments: bytes, image: int) -> bytes | None:
    """Return the result of an operation, or None if a loop device does not need that operation."""
    match operation:
        case Operation.READ:
            position, size = _TRANSFER.unpack_from(arguments)
            return os.pread(image, size, position)
        case Operation.WRITE:
            position, _ = _TRANSFER.unpack_from(arguments)
            return _WRITTEN.pack(os.pwrite(image, arguments[_TRANSFER.size :], position))
        case Operation.GETATTR:
            return _ATTRIBUTES.pack(1, os.fstat(image).st_size, stat.S_IFREG | 0o600, 1)
        case _:
            return _CONSTANT_RESULTS.get(operation)


_CONSTANT_RESULTS: dict[int, bytes] = {
    Operation.INIT: _INITIALIZED.pack(7, 28, _BIG_WRITES, _WRITE_BYTES_MAX),
    Operation.OPEN: _OPENED.pack(_DIRECT_IO),
    Operation.STATFS: _STATISTICS.pack(4096),
    Operation.FSYNC: b"",
}


def main() -> None:
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.SIG_IGN)  # the unmount after an interrupted test still needs the server
    is_working = Event()
    is_working.set()
    Thread(target=serve, args=(int(sys.argv[1]), int(sys.argv[2]), is_working)).start()
    for line in sys.stdin:
        if line == "hang\n":
            is_working.clear()
        else:
            is_working.set()
    is_working.set()


if __name__ == "__main__":
    main()
