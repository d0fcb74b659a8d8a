"""Submits each event loop iteration's fsyncs to the kernel, which is cheaper than using threads."""

import asyncio
import logging
import os
from collections.abc import Callable
from contextlib import suppress
from itertools import count
from typing import TYPE_CHECKING, Final

from ottla.host.ports import Done
from ottla.server.runtime.disk.descriptors import Descriptors

if TYPE_CHECKING:
    from ottla.host.async_fsync import AsyncFsync

_log = logging.getLogger("ottla.server")
_RUNNING_MAX: Final = 64
"""The most fsyncs in flight per log directory, so that a hung disk can't use up the kernel's workers."""


class KernelSyncs:
    """Runs one log directory's fsyncs, falling back to `sync_in_thread` if the kernel can't."""

    def __init__(self, descriptors: Descriptors, sync_in_thread: Callable[[str, Done], None]) -> None:
        self._descriptors = descriptors
        self._sync_in_thread = sync_in_thread
        self._loop: asyncio.AbstractEventLoop | None = None
        self._kernel: AsyncFsync | None = None
        self._tokens = count()
        self._queued: dict[int, tuple[str, Done]] = {}
        self._running: dict[int, Done] = {}

    def add(self, path: str, done: Done) -> None:
        """Fsync a file's data and size, then call `done` on the event loop."""
        loop = asyncio.get_running_loop()
        if self._loop is None:
            self._open(loop)

        is_full = len(self._queued) + len(self._running) >= _RUNNING_MAX
        if self._kernel is None or loop is not self._loop or is_full:
            self._sync_in_thread(path, done)
            return

        if not self._queued:
            loop.call_soon(self._submit, self._kernel)
        self._queued[next(self._tokens)] = path, done

    def close(self) -> None:
        """Wait for all fsyncs that have started."""
        kernel = self._kernel
        if kernel is None or self._loop is None:
            return

        self._kernel = None
        if self._loop.is_running():
            self._submit(kernel)
            while self._running:
                self._collect(kernel, self._loop, at_least=1)

        self._queued.clear()
        self._loop.remove_reader(kernel.eventfd)
        kernel.close()

    def _open(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        try:
            from ottla.host.async_fsync import AsyncFsync  # Python may be built without ctypes

            self._kernel = AsyncFsync(_RUNNING_MAX)
        except (ImportError, OSError) as error:
            _log.debug("Syncing the logs in threads, because asynchronous I/O is unavailable: %s", error)
        else:
            loop.add_reader(self._kernel.eventfd, self._collect, self._kernel, loop)

    def _submit(self, kernel: "AsyncFsync") -> None:
        """Start the queued fsyncs.

        Descriptors are looked up here rather than when an fsync is queued, because the cache may close them
        in between.
        """
        queued = self._queued
        self._queued = {}

        syncs = [(token, fd) for token, (path, _) in queued.items() if (fd := self._find(path)) is not None]
        if syncs:
            with suppress(OSError):  # a thread retries any rejected sync, and reports disk errors
                for token, _ in syncs[: kernel.submit(syncs)]:
                    _, self._running[token] = queued.pop(token)

        for path, done in queued.values():
            self._sync_in_thread(path, done)

    def _find(self, path: str) -> int | None:
        """Return the descriptor for `path`, provided that the file is open and still exists at that path.

        The kernel would successfully sync a file whose directory has been removed, even though the file's
        records are lost.
        """
        descriptor = self._descriptors.find(path)
        return descriptor if descriptor is not None and os.access(path, os.F_OK) else None

    def _collect(self, kernel: "AsyncFsync", loop: asyncio.AbstractEventLoop, at_least: int = 0) -> None:
        for token, error in kernel.collect(at_least=at_least):
            loop.call_soon(self._running.pop(token), error)
