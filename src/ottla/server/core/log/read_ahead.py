"""Lets a computation announce its reads, so that a worker can load them into the page cache first.

Unlike `when_cached`, this never repeats any work, so it suits computations that change state as they read.
A caller that may block, such as a starting node, ignores the announcements.
"""

from collections.abc import Iterator
from typing import NamedTuple

from ottla.host.ports import ColdRead, File
from ottla.server.core.log.disk_waits import PAUSE, DiskSteps, wait_for


class FileRange(NamedTuple):
    """The bytes of a file from `start` up to `end`."""

    file: File
    start: int
    end: int

    @classmethod
    def whole(cls, file: File) -> "FileRange":
        return cls(file, 0, file.size())


ReadSteps = Iterator[FileRange | None]
"""A computation that yields each range before reading it, and None after every few milliseconds of work."""


def read_ahead(steps: ReadSteps) -> DiskSteps[None]:
    """Run a computation without blocking the event loop. Raises OSError."""
    for step in steps:
        if step is None:
            yield PAUSE
            continue

        try:
            step.file.require_cached(step.start, step.end - step.start)
        except ColdRead as cold:
            yield from wait_for(cold.load)
