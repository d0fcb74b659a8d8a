"""Lets a computation announce its reads, so that a worker can load them into the page cache first.

A caller that is allowed to block, such as a node that is starting up, can ignore the announcements.
"""

from collections.abc import Iterator
from typing import NamedTuple

from ottla.host.ports import ColdRead, File
from ottla.server.core.log.files.disk_waits import PAUSE, DiskSteps, wait_for


class FileRange(NamedTuple):
    """A range of bytes in a file, from `start` up to `end`."""

    file: File
    start: int
    end: int

    @classmethod
    def whole(cls, file: File) -> "FileRange":
        return cls(file, 0, file.size())


ReadSteps = Iterator[list[FileRange] | None]
"""A computation that yields the ranges it is about to read, and yields None after every few milliseconds of
work."""


def read_ahead(steps: ReadSteps) -> DiskSteps[None]:
    """Run a computation without blocking the event loop. Raises OSError."""
    for ranges in steps:
        if ranges is None:
            yield PAUSE
        else:
            yield from _load(ranges)


def _load(ranges: list[FileRange]) -> DiskSteps[None]:
    """Load the ranges into the page cache, rechecking the others after each wait.

    Each range is loaded at most once, because the ranges may not all fit in the cache together.
    """
    for index, (file, start, end) in enumerate(ranges):
        try:
            file.require_cached(start, end - start)
        except ColdRead as cold:
            yield from wait_for(cold.load)
            yield from _load(ranges[:index] + ranges[index + 1 :])
            return
