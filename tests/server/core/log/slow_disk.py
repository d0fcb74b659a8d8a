"""An in-memory disk with a page cache, whose background work takes time."""

from collections import defaultdict
from collections.abc import Callable, Iterable
from functools import partial

from ottla.host.ports import ColdRead, Disk, Done
from tests.server.core.log.memory_disk import MemoryDisk, MemoryFile


class SlowFile(MemoryFile):
    """A file of a `SlowDisk`."""

    _disk: "SlowDisk"

    def read(self, position: int, size: int) -> bytes:
        data = super().read(position, size)
        self._disk.reads.append((self.path, len(data)))
        if self._disk.cache_only.is_active:
            self.require_cached(position, size)
        elif not self._is_cached(position, size):
            self._disk.blocking_reads.append(self.path)
        return data

    def require_cached(self, position: int, size: int) -> None:
        if not self._is_cached(position, size):
            raise ColdRead(self.path, partial(self._disk.load, self.path, self._range(position, size)))

    def sync(self) -> None:
        self._disk.synced.append(self.path)

    def _is_cached(self, position: int, size: int) -> bool:
        cached = self._disk.cached
        return cached is None or cached[self.path].issuperset(self._range(position, size))

    def _range(self, position: int, size: int) -> range:
        return range(position, min(position + size, self.size()))


class SlowDisk(MemoryDisk):
    """A disk that changes files and fills its cache only in `run_one` and `run_later`."""

    def __init__(self) -> None:
        super().__init__()
        self.cached: defaultdict[str, set[int]] | None = None
        """The cached positions in each file. Until the first `evict`, everything counts as cached."""
        self.reads: list[tuple[str, int]] = []
        """The path and size of each read."""
        self.blocking_reads: list[str] = []
        """The paths of the reads that would have blocked the event loop."""
        self.change_error: OSError | None = None

    def evict(self) -> None:
        self.cached = defaultdict(set)

    def load(self, path: str, positions: Iterable[int], done: Done) -> None:
        def finish() -> None:
            assert self.cached is not None
            self.cached[path].update(positions)
            done(None)

        self._later.append(finish)

    def file(self, path: str) -> SlowFile:
        return SlowFile(self, path)

    def change_later(self, directory: str, work: Callable[[Disk], None], done: Done) -> None:
        self._later.append(partial(self._change, work, done))

    def replace_later(self, path: str, data: bytes, done: Done) -> None:
        self._later.append(partial(self._change, lambda disk: disk.replace(path, data), done))

    def _change(self, work: Callable[[Disk], None], done: Done) -> None:
        if self.change_error is None:
            work(self)
        done(self.change_error)
