"""Implements the `File` port on a POSIX file system.

To find out whether a range is in the page cache, a file probes it by reading a few bytes with `RWF_NOWAIT`.
On file systems that don't support this flag, only the recently written end of a file and the blocks that were
just loaded are assumed to be cached.

Where the probe works, it also runs for recent records. Skipping it would make small fetches cheaper, but
under memory pressure the event loop would wait for the disk.
"""

import errno
import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Final

from ottla.host.ports import CacheOnly, ColdRead, Done
from ottla.host.system_calls import full_sync, read_nowait
from ottla.protocol.records.buffer import Buffer
from ottla.server.runtime.disk.descriptors import Descriptors
from ottla.server.runtime.loop.clock import Clock

_UNSUPPORTED: Final = (errno.EOPNOTSUPP, errno.ENOSYS, errno.EINVAL)
_PAGE_BYTES: Final = 4096
_BLOCK_BYTES: Final = 512 * 1024
"""Workers load whole blocks, so probing one byte shows whether its block is cached."""
_READ_AHEAD_BLOCKS: Final = 2
_BUFFER_BYTES: Final = 64 * 1024
_RECENT_BYTES: Final = 64 * 1024 * 1024
_RECENT_S: Final = 60
_PARTS_MAX: Final = 1024
"""The maximum number of buffers that `pwritev` accepts (IOV_MAX)."""
_CLOCK: Final = Clock()
_ONE_BYTE: Final = memoryview(bytearray(1))


class Reads(CacheOnly):
    """The read buffer and workers that all files on a disk share."""

    def __init__(self, run_later: Callable[[str, Callable[[], None], Done], None]) -> None:
        super().__init__()
        self.run_later = run_later
        """Runs a function in a worker thread of the log directory that contains the given path."""
        self.buffer = memoryview(bytearray(_BUFFER_BYTES))


class LocalFile:
    """A file on the local disk.

    Every operation looks up the file's descriptor again, because the descriptor cache may have closed it.
    """

    __slots__ = ("_can_probe", "_descriptors", "_loaded", "_reads", "path")

    def __init__(self, path: str, descriptors: Descriptors, reads: Reads) -> None:
        self.path = path
        self._descriptors = descriptors
        self._reads = reads
        self._can_probe = True
        self._loaded: tuple[tuple[range, float], ...] = ()
        """Ranges that are assumed to be cached without a probe, each with a monotonic expiry time."""

    def size(self) -> int:
        return os.fstat(self._descriptors.get(self.path)).st_size

    def write(self, position: int, data: Buffer) -> None:
        fd = self._descriptors.get(self.path)
        written = os.pwrite(fd, data, position)
        while written < len(data):
            written += os.pwrite(fd, memoryview(data)[written:], position + written)

    def writev(self, position: int, parts: Sequence[Buffer]) -> None:
        written = os.pwritev(self._descriptors.get(self.path), parts[:_PARTS_MAX], position)
        if written < sum(map(len, parts)):
            self.write(position + written, memoryview(b"".join(parts))[written:])

    def read(self, position: int, size: int) -> bytes:
        fd = self._descriptors.get(self.path)
        if self._reads.is_active:
            if self._can_probe and size <= _BUFFER_BYTES:  # hot path: the read doubles as a probe
                target = self._reads.buffer[:size]
                try:
                    if read_nowait(fd, target, position) == size:
                        return target.tobytes()
                except OSError:
                    pass  # the probes below will find the cause
            self.require_cached(position, size)
        return os.pread(fd, size, position)

    def read_into(self, position: int, target: memoryview) -> int:
        if self._reads.is_active:
            self.require_cached(position, len(target))
        return os.preadv(self._descriptors.get(self.path), [target], position)

    def send(self, position: int, size: int, socket: int) -> int:
        return os.sendfile(socket, self._descriptors.get(self.path), position, size)

    def truncate(self, size: int) -> None:
        os.ftruncate(self._descriptors.get(self.path), size)

    def modified_ms(self) -> int | None:
        return os.fstat(self._descriptors.get(self.path)).st_mtime_ns // 1_000_000

    def set_modified(self, ms: int) -> None:
        os.utime(self._descriptors.get(self.path), (ms / 1000, ms / 1000))

    def sync(self) -> None:
        full_sync(self._descriptors.get(self.path))

    def pinned(self) -> "LocalFile":
        own = Descriptors()
        own.get(self.path)
        return LocalFile(self.path, own, self._reads)

    def close(self) -> None:
        self._descriptors.close(self.path)

    # The page cache

    def require_cached(self, position: int, size: int) -> None:
        """Raise ColdRead unless a range of the file is in the page cache.

        Only some pages are checked: the first page of the range, and the last page that the range covers in
        each block.
        """
        fd = self._descriptors.get(self.path)
        last = position + size - 1
        while position <= last:
            if not (self._probe(fd, position) or self._is_presumed_cached(fd, position)):
                load = partial(self._load, position, last)
                raise ColdRead(self.path, partial(self._reads.run_later, self.path, load))
            if position | (_PAGE_BYTES - 1) >= last:
                return
            position = min(last, (position + 1) | (_BLOCK_BYTES - 1))

    def _probe(self, fd: int, position: int) -> bool:
        """Return whether the operating system confirms that the byte at `position` is cached."""
        try:
            if self._can_probe:
                read_nowait(fd, _ONE_BYTE, position)
        except BlockingIOError:
            return False
        except OSError as error:
            if error.errno not in _UNSUPPORTED:
                raise
            self._can_probe = False
        return self._can_probe

    def _is_presumed_cached(self, fd: int, position: int) -> bool:
        if not self._can_probe:
            status = os.fstat(fd)
            age_s = _CLOCK.now().wall_ms / 1000 - status.st_mtime
            if status.st_size - position <= _RECENT_BYTES and age_s <= _RECENT_S:
                return True
        return any(position in loaded and _CLOCK.mono_s() < until_s for loaded, until_s in self._loaded)

    def _load(self, first: int, last: int) -> None:
        """Load the blocks that span `first` to `last` into the page cache. Runs in a worker thread."""
        end_block = last // _BLOCK_BYTES + 1 + _READ_AHEAD_BLOCKS
        positions = range(first - first % _BLOCK_BYTES, end_block * _BLOCK_BYTES)

        # If the file has since been renamed or removed, the reader will notice on its next attempt.
        with suppress(FileNotFoundError), open(self.path, "rb", buffering=0) as file:
            for position in positions[::_BLOCK_BYTES]:
                if len(os.pread(file.fileno(), _BLOCK_BYTES, position)) < _BLOCK_BYTES:
                    break
            if self._probe(file.fileno(), first):
                return

        now_s = _CLOCK.mono_s()
        self._loaded = (positions, now_s + _RECENT_S), *[entry for entry in self._loaded if entry[1] > now_s]
