"""A bounded file descriptor cache, since a broker may have more files than it can keep open."""

import os
from collections import OrderedDict
from collections.abc import Callable

from ottla.server.core.raft import snapshots


def _open(path: str) -> int:
    is_snapshot = path.endswith(snapshots.SUFFIX)  # immutable; Apache Kafka makes it read-only
    access = os.O_RDONLY if is_snapshot else os.O_RDWR
    return os.open(path, access | os.O_CREAT | os.O_CLOEXEC, 0o644)


class Descriptors:
    """Opens files on demand, closing the least recently used once more than `limit` are open."""

    def __init__(
        self,
        limit: int = 1_024,
        open_file: Callable[[str], int] = _open,
        close_file: Callable[[int], None] = os.close,
    ) -> None:
        """Simulations and tests can substitute their own `open_file` and `close_file`."""
        self._limit = limit
        self._open_file = open_file
        self._close_file = close_file
        self._open: OrderedDict[str, int] = OrderedDict()

    def get(self, path: str) -> int:
        """Return a descriptor for `path`, creating the file if needed.

        The descriptor is only valid until the next call to `get`.
        """
        fd = self._open.get(path)
        if fd is not None:
            self._open.move_to_end(path)
            return fd

        fd = self._open_file(path)
        self._open[path] = fd
        if len(self._open) > self._limit:
            self._close_file(self._open.popitem(last=False)[1])
        return fd

    def find(self, path: str) -> int | None:
        """Return the descriptor for `path` if the file is open."""
        return self._open.get(path)

    def close(self, path: str) -> None:
        fd = self._open.pop(path, None)
        if fd is not None:
            self._close_file(fd)

    def close_below(self, directory: str) -> None:
        """Close all files in a directory that is about to be renamed or removed."""
        prefix = directory.rstrip("/") + "/"
        for path in [path for path in self._open if path.startswith(prefix)]:
            self.close(path)

    def close_all(self) -> None:
        while self._open:
            self._close_file(self._open.popitem()[1])


class WorkerDescriptors(Descriptors):
    """Descriptors for a single job in a worker thread, which can't share the event loop's cache."""

    def __init__(self) -> None:
        super().__init__()
        self._stale_files: list[str] = []
        self._stale_directories: list[str] = []

    def close(self, path: str) -> None:
        super().close(path)
        self._stale_files.append(path)

    def close_below(self, directory: str) -> None:
        super().close_below(directory)
        if os.path.isdir(directory):
            self._stale_directories.append(directory)

    def close_stale(self, of_event_loop: Descriptors) -> None:
        """Close the event loop's descriptors for any paths that the worker renamed or removed."""
        for path in self._stale_files:
            of_event_loop.close(path)
        for directory in self._stale_directories:
            of_event_loop.close_below(directory)
