"""Gives each log directory its own worker threads, so a slow disk only delays its own partitions."""

import os
from concurrent.futures import ThreadPoolExecutor

from ottla.server.runtime.disk.kernel_syncs import KernelSyncs
from ottla.server.runtime.disk.open_files import OpenFiles
from ottla.server.runtime.disk.replacements import Replacements

_SYNC_THREADS = 32
"""The number of fsync threads. It is high because concurrent fsyncs take little longer than a single
fsync."""
_THREADS = 8


class DirectoryWorkers:
    """Separate thread pools for each kind of work, so that an fsync never waits behind a removal.

    Threads are started when they are first needed. Queued work doesn't hold a file descriptor.
    """

    def __init__(self, open_files: OpenFiles, kernel: KernelSyncs) -> None:
        self.kernel = kernel
        self.syncing = ThreadPoolExecutor(max(1, min(_SYNC_THREADS, open_files.syncs)), "sync")
        self.reading = ThreadPoolExecutor(_THREADS, "read")
        self.changing = ThreadPoolExecutor(_THREADS, "change")
        self.removing = ThreadPoolExecutor(1, "remove")
        self._replacing = [Replacements(max(1, open_files.checkpoints // _THREADS)) for _ in range(_THREADS)]

    def replacement_worker(self, path: str) -> Replacements:
        """Return the worker that replaces `path`. Files in the same directory are replaced in order."""
        return self._replacing[hash(os.path.dirname(path)) % _THREADS]

    def close(self) -> None:
        """Wait for all outstanding work to finish."""
        self.kernel.close()
        for replacements in self._replacing:
            replacements.close()
        for threads in (self.syncing, self.reading, self.changing, self.removing):
            threads.shutdown()
