"""Replaces whole files atomically, in batches.

Each new file is written and synced under a temporary name and then renamed, after which its directory is
synced. All pending replacements go through each step together, so that a single file system journal commit
covers many of them. Otherwise, creating a thousand partitions would take two thousand commits.
"""

import os
from collections import deque
from collections.abc import Callable, Mapping
from concurrent.futures import Future, ThreadPoolExecutor, wait
from typing import NamedTuple

from ottla.host.system_calls import full_sync

_NEW = os.O_WRONLY | os.O_CREAT | os.O_TRUNC


class Replacement(NamedTuple):
    """New contents for the file at `path`. The worker thread calls `done` with the outcome."""

    path: str
    data: bytes
    done: Callable[[OSError | None], None]


class Replacements:
    """A worker thread and its queue of pending file replacements."""

    def __init__(self, open_files_max: int) -> None:
        self._batch_size_max = min(64, open_files_max)
        self._worker = ThreadPoolExecutor(1, thread_name_prefix="replace")
        self._waiting: deque[Replacement] = deque()
        self._last_job: Future[None] | None = None

    def add(self, replacement: Replacement) -> None:
        self._waiting.append(replacement)
        if len(self._waiting) == 1:  # otherwise, an earlier job will pick this one up
            self._last_job = self._worker.submit(self._run)

    def finish(self) -> None:
        """Wait until all replacements added so far are complete."""
        if self._last_job is not None:
            wait((self._last_job,))

    def close(self) -> None:
        self._worker.shutdown()

    def _run(self) -> None:
        while batch := self._next_batch():
            failures = replace_all({replacement.path: replacement.data for replacement in batch})
            for replacement in batch:
                replacement.done(failures.get(replacement.path))

    def _next_batch(self) -> list[Replacement]:
        return [self._waiting.popleft() for _ in range(min(len(self._waiting), self._batch_size_max))]


def replace_all(contents: Mapping[str, bytes]) -> dict[str, OSError]:
    """Replace each file with its new contents, and fsync it. Return any errors, keyed by path."""
    failures: dict[str, OSError] = {}
    descriptors: dict[str, int] = {}

    def write(path: str) -> None:
        descriptors[path] = fd = os.open(_temporary(path), _NEW, 0o644)
        remaining = memoryview(contents[path])
        while remaining:
            remaining = remaining[os.write(fd, remaining) :]

    def sync(path: str) -> None:
        full_sync(descriptors[path])

    def for_all(step: Callable[[str], None]) -> None:
        for path in contents:
            if path not in failures:
                try:
                    step(path)
                except OSError as error:
                    failures[path] = error

    for_all(write)
    for_all(sync)
    for fd in descriptors.values():
        os.close(fd)

    for_all(_rename)
    for_all(_sync_parent)
    return failures


def sync_dir(path: str) -> None:
    """Fsync a directory, so that created and renamed files survive a crash."""
    fd = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        full_sync(fd)
    finally:
        os.close(fd)


def _temporary(path: str) -> str:
    return path + ".tmp"


def _rename(path: str) -> None:
    os.replace(_temporary(path), path)


def _sync_parent(path: str) -> None:
    sync_dir(os.path.dirname(path))
