"""Renames, removes and truncates a log's files in the background, in order.

A log updates its in-memory state immediately, and enqueues the corresponding file operations. The files pass
through the same states as they would without the queue, so recovery doesn't need to know about it.

Appends bypass the queue, because retention and compaction never touch the active segment. A truncation does
touch that segment, so nothing may be appended while `is_truncating` is true.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import NamedTuple

from ottla.host.ports import Disk, Done
from ottla.server.core.log.files.disk_waits import DiskSteps, wait_for


class _FileChange(NamedTuple):
    start: Callable[[Done], None]
    callbacks: list[Done]


class FileChanges:
    """One log's FIFO queue of file operations. Once an operation fails, no more are run."""

    __slots__ = ("_directory", "_disk", "_failure", "_queue", "is_truncating", "on_failure", "uses_workers")

    def __init__(self, disk: Disk, directory: str) -> None:
        self._disk = disk
        self._directory = directory
        self._queue: list[_FileChange] = []
        """The pending changes. The one at the head of the queue is currently running."""
        self._failure: OSError | None = None
        self.on_failure: Callable[[OSError], None] | None = None
        self.uses_workers = False
        """False until the log starts serving requests. Until then, changes run synchronously and raise their
        errors directly."""
        self.is_truncating = False

    @property
    def is_busy(self) -> bool:
        return bool(self._queue)

    def run(self, work: Callable[[Disk], None]) -> None:
        """Enqueue `work`, which must follow the rules of `Disk.change_later`."""
        if self.uses_workers:
            self.add(partial(self._disk.change_later, self._directory, work))
        else:
            work(self._disk)

    def remove(self, *paths: str) -> None:
        """Enqueue the removal of files, which need not exist."""

        def remove_all(disk: Disk) -> None:
            for path in paths:
                disk.remove(path)

        self.run(remove_all)

    def replace(self, path: str, data: bytes) -> None:
        """Replace a file. The write bypasses the queue, unless it has to wait for a truncation."""
        if not self.uses_workers:
            self._disk.replace(path, data)
        elif self.is_truncating:
            self.add(partial(self._disk.replace_later, path, data))
        else:
            self._disk.replace_later(path, data, self._report)

    def add(self, start: Callable[[Done], None]) -> None:
        """Enqueue an operation that runs in the background by itself."""
        if self._failure is None:
            self._queue.append(_FileChange(start, []))
            if len(self._queue) == 1:
                start(self._on_change_done)

    def then(self, done: Done) -> None:
        """Call `done` once every change enqueued so far has completed, failed or been cancelled."""
        if self._queue:
            self._queue[-1].callbacks.append(done)
        else:
            done(self._failure)

    def finished(self) -> DiskSteps[None]:
        """Pause until the queue is empty. Raises OSError."""
        while self._queue or self._failure is not None:
            yield from wait_for(self.then)

    @contextmanager
    def truncation(self) -> Iterator[None]:
        """Enqueue a truncation's changes. `is_truncating` stays true until the queue is empty."""
        self.is_truncating = True
        try:
            yield
        finally:
            self.is_truncating = self.is_busy

    def cancel(self) -> None:
        """Drop the changes that haven't started, leaving the files as they would be after a crash."""
        for change in self._queue[1:]:
            self._queue[0].callbacks.extend(change.callbacks)
        del self._queue[1:]

    def _on_change_done(self, error: OSError | None) -> None:
        if error is not None:
            self._failure = error
            self.cancel()
            self._report(error)

        completed = self._queue.pop(0)
        if self._queue:
            self._queue[0].start(self._on_change_done)
        else:
            self.is_truncating = False

        for done in completed.callbacks:
            done(error)

    def _report(self, error: OSError | None) -> None:
        if error is not None and self.on_failure is not None:
            self.on_failure(error)
