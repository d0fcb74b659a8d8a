"""The worker threads of one log directory. A slow disk therefore delays only its own partitions."""

import os
from concurrent.futures import ThreadPoolExecutor

from ottla.server.runtime.disk.kernel_syncs import KernelSyncs
from ottla.server.runtime.disk.open_files import OpenFiles
from ottla.server.runtime.disk.replacements import Replacements

_SYNC_THREADS = 32
"""A disk completes many fsyncs at a time almost as fast as one."""
_THREADS = 8


class DirectoryWorkers:
    """Separate threads for each kind of work, so that a producer's fsync never waits behind a long removal.

    A thread starts when it is first needed. Work that waits for a thread holds no file descriptor.
    """

    def __init__(self, open_files: OpenFiles, kernel: KernelSyncs) -> None:
        self.kernel = kernel
        self.syncing = ThreadPoolExecutor(max(1, min(_SYNC_THREADS, open_files.syncs)), "sync")
        self.reading = ThreadPoolExecutor(_THREADS, "read")
        self.changing = ThreadPoolExecutor(_THREADS, "change")
        self.removing = ThreadPoolExecutor(1, "remove")
        self._replacing = [Replacements(max(1, open_files.checkpoints // _THREADS)) for _ in range(_THREADS)]

    def replacing(self, path: str) -> Replacements:
        """Return the worker that replaces a file. The files of one directory are replaced in order."""
        return self._replacing[hash(os.path.dirname(path)) % _THREADS]

    def close(self) -> None:
        """Wait for all work."""
        self.kernel.close()
        for replacements in self._replacing:
            replacements.close()
        for threads in (self.syncing, self.reading, self.changing, self.removing):
            threads.shutdown()
