"""Lets a computation wait for the disk without blocking the event loop.

The computation is written as a generator that yields a `DiskWait`, and the runtime resumes it when the wait
is over. Any state may change in the meantime. A long computation also yields `PAUSE` between its steps.
"""

from collections.abc import Callable, Generator
from typing import TypeVar

from ottla.host.ports import CacheOnly, ColdRead, Done
from ottla.protocol.records.work import Job

T = TypeVar("T")


class DiskWait(Job[None]):
    """A job that is already running on a disk's workers, so the runtime only has to wait for it."""

    def __init__(self) -> None:
        super().__init__(lambda _: None)
        self._callbacks: list[Callable[[], None]] = []

    @property
    def is_over(self) -> bool:
        return self._outcome is not None

    def then(self, callback: Callable[[], None]) -> None:
        """Call `callback` when the wait is over, or immediately if it already is."""
        if self.is_over:
            callback()
        else:
            self._callbacks.append(callback)

    def finish(self, error: OSError | None) -> None:
        self._outcome = error or (None,)
        while self._callbacks:
            self._callbacks.pop(0)()


DiskSteps = Generator[DiskWait, None, T]
"""A computation that pauses whenever it must wait for the disk."""

PAUSE = DiskWait()
"""Marks the end of a step, at which the runtime can serve other requests."""
PAUSE.finish(None)


def wait_for(start: Callable[[Done], None]) -> DiskSteps[None]:
    """Start a background operation and pause until it completes. Raises OSError if it fails."""
    wait = DiskWait()
    start(wait.finish)
    if not wait.is_over:
        yield wait
    wait.result()


def read_when_cached(cache_only: CacheOnly, read: Callable[[], T]) -> DiskSteps[T]:
    """Return the result of `read`, which must not have side effects. Raises OSError.

    Whenever `read` misses the page cache, a worker loads the missing bytes and `read` is retried.
    """
    while True:
        try:
            with cache_only:
                return read()
        except ColdRead as cold:
            load = cold.load
        yield from wait_for(load)
