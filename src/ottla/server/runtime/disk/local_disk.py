"""Implements the `Disk` port on a POSIX file system."""

import asyncio
import os
import shutil
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import Executor, Future
from copy import copy
from functools import partial

from ottla.host.file_modes import DATA_DIRECTORY_MODE
from ottla.host.ports import Disk, Done
from ottla.host.ports import File as FilePort
from ottla.host.system_calls import full_sync
from ottla.server.runtime.disk.descriptors import Descriptors, WorkerDescriptors
from ottla.server.runtime.disk.directory_workers import DirectoryWorkers
from ottla.server.runtime.disk.kernel_syncs import KernelSyncs
from ottla.server.runtime.disk.local_file import LocalFile, Reads
from ottla.server.runtime.disk.open_files import OpenFiles, divide_open_files
from ottla.server.runtime.disk.replacements import Replacement, replace_all, sync_dir


class LocalDisk:
    """This machine's disk. Slow operations run in worker threads and call back on the event loop."""

    def __init__(
        self,
        on_failed_removal: Callable[[str, OSError], None],
        open_files: OpenFiles | None = None,
        directories: Iterable[str] = (),
    ) -> None:
        """Each of `directories` gets its own worker threads. All other paths share one set of threads."""
        open_files = open_files or divide_open_files()
        self._descriptors = Descriptors(open_files.logs)
        self._on_failed_removal = on_failed_removal
        self.cache_only = Reads(self._read_later)

        prefixes = {"", *(os.path.join(directory, "") for directory in directories)}
        self._workers = {
            prefix: DirectoryWorkers(open_files, KernelSyncs(self._descriptors, self._sync_in_thread))
            for prefix in sorted(prefixes, reverse=True)
        }
        """The workers by path prefix, ordered so that a subdirectory comes before its parent."""
        self._replaced: dict[str, object] = {}
        """A unique token for each path's most recent replacement, kept until that replacement finishes."""

    def file(self, path: str) -> LocalFile:
        return LocalFile(path, self._descriptors, self.cache_only)

    def open(self, path: str) -> LocalFile:
        self._descriptors.get(path)
        return self.file(path)

    def exists(self, path: str) -> bool:
        return os.path.exists(path)

    def is_dir(self, path: str) -> bool:
        return os.path.isdir(path)

    def list(self, path: str) -> list[str]:
        return sorted(os.listdir(path))

    def make_dir(self, path: str) -> None:
        try:
            os.mkdir(path, DATA_DIRECTORY_MODE)
        except OSError:
            os.makedirs(path, DATA_DIRECTORY_MODE, exist_ok=True)

    def read_all(self, path: str) -> bytes:
        fd = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        try:
            size = os.fstat(fd).st_size
            return b"".join(iter(partial(os.read, fd, size), b""))
        finally:
            os.close(fd)

    def replace(self, path: str, data: bytes) -> None:
        if path in self._replaced:
            self._workers_of(path).replacement_worker(path).finish()

        self._descriptors.close(path)
        failure = replace_all({path: data}).get(path)
        if failure is not None:
            raise failure

    def rename(self, old: str, new: str, *, durable: bool = True) -> None:
        self._forget(old)
        self._forget(new)
        os.replace(old, new)
        if durable:
            sync_dir(os.path.dirname(new))

    def remove(self, path: str) -> None:
        self._descriptors.close(path)
        if os.path.lexists(path):
            os.unlink(path)

    def remove_tree(self, path: str) -> None:
        self._forget(path)
        if os.path.lexists(path):
            shutil.rmtree(path)

    def sync_dir(self, path: str) -> None:
        sync_dir(path)

    def usage(self, path: str) -> tuple[int, int]:
        volume = os.statvfs(path)
        return volume.f_blocks * volume.f_frsize, volume.f_bavail * volume.f_frsize

    def sync_later(
        self,
        files: Sequence[FilePort],
        done: Done,
        directories: Sequence[str] = (),
    ) -> None:
        paths = [file.path for file in files]
        workers = self._workers_of(min([*paths, *directories], default=""))
        if len(paths) == 1 and not directories:  # the usual case: records were appended to a segment
            workers.kernel.add(paths[0], done)
        else:
            _submit(workers.syncing, partial(_sync_all, paths, directories), done)

    def _sync_in_thread(self, path: str, done: Done) -> None:
        _submit(self._workers_of(path).syncing, partial(_sync_all, [path], ()), done)

    def change_later(self, directory: str, work: Callable[[Disk], None], done: Done) -> None:
        descriptors = WorkerDescriptors()

        def change() -> None:
            disk = copy(self)
            disk._descriptors = descriptors  # noqa: SLF001  # a copy of this same class
            disk.cache_only = Reads(self._read_later)
            try:
                work(disk)
            finally:
                descriptors.close_all()

        def on_changed(error: OSError | None) -> None:
            descriptors.close_stale(self._descriptors)
            done(error)

        _submit(self._workers_of(directory).changing, change, on_changed)

    def _read_later(self, path: str, read: Callable[[], None], done: Done) -> None:
        _submit(self._workers_of(path).reading, read, done)

    def replace_later(self, path: str, data: bytes, done: Done) -> None:
        loop = asyncio.get_running_loop()
        self._descriptors.close(path)
        mark = self._replaced[path] = object()

        def on_replaced(error: OSError | None) -> None:
            if self._replaced.get(path) is mark:
                del self._replaced[path]
            done(error)

        self._workers_of(path).replacement_worker(path).add(
            Replacement(path, data, partial(_call_on_loop, loop, on_replaced))
        )

    def remove_later(self, paths: Sequence[str]) -> None:
        for path in paths:
            self._forget(path)
        self._workers_of(min(paths, default="")).removing.submit(self._remove_all, list(paths))

    def close(self) -> None:
        """Wait for the threads, then close all files."""
        for workers in self._workers.values():
            workers.close()
        self._descriptors.close_all()

    def _workers_of(self, path: str) -> DirectoryWorkers:
        return next(workers for prefix, workers in self._workers.items() if f"{path}/".startswith(prefix))

    def _forget(self, path: str) -> None:
        self._descriptors.close(path)
        self._descriptors.close_below(path)

    def _remove_all(self, paths: Sequence[str]) -> None:
        synced: set[str] = set()
        for path in paths:
            parent = os.path.dirname(path)
            try:
                if not os.path.lexists(path):
                    continue
                if parent not in synced:
                    sync_dir(parent)
                    synced.add(parent)
                if os.path.isdir(path):
                    shutil.rmtree(path)
                else:
                    os.unlink(path)
            except OSError as error:
                self._on_failed_removal(path, error)


def _sync_all(paths: Sequence[str], directories: Sequence[str]) -> None:
    for path in paths:
        try:
            fd = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        except FileNotFoundError:
            if os.path.isdir(os.path.dirname(path)):
                continue  # the segment has since been deleted
            raise
        try:
            full_sync(fd)
        finally:
            os.close(fd)

    for directory in directories:
        sync_dir(directory)


def _submit(threads: Executor, work: Callable[[], None], done: Done) -> None:
    """Run `work` in a worker thread, then call `done` on the event loop."""
    loop = asyncio.get_running_loop()
    threads.submit(work).add_done_callback(lambda ended: _call_on_loop(loop, done, _error_of(ended)))


def _error_of(ended: "Future[None]") -> OSError | None:
    error = ended.exception()
    assert error is None or isinstance(error, OSError), f"a worker raised an unexpected error: {error!r}"
    return error


def _call_on_loop(loop: asyncio.AbstractEventLoop, done: Done, error: OSError | None) -> None:
    if not loop.is_closed():
        loop.call_soon_threadsafe(done, error)
