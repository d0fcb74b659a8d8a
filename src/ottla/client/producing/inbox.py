"""Passes records from other threads to the event loop."""

import asyncio
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Generic, TypeVar

Record = TypeVar("Record")


class Inbox(Generic[Record]):
    """A queue for records from other threads, which is 20 times faster than calling into the event loop.

    Other threads may only call `put`. That method doesn't take a lock, because a signal handler can interrupt
    it and then call the producer. Every record that `put` accepts is passed to `append_all` exactly once,
    before any later call from the same thread reaches the event loop.
    """

    def __init__(self, append_all: Callable[[Iterator[Record]], object]) -> None:
        self._append_all = append_all
        self._loop: asyncio.AbstractEventLoop
        self._records: deque[Record] | None = None
        """The queued records, or None while the inbox is closed."""
        self._bytes_left = 0
        self._drains = 0
        """The number of `drain` calls that have started."""
        self._scheduled_after = -1
        """The value of `_drains` when `drain` was last scheduled."""

    def put(self, record: Record, size: int) -> bool:
        """Add a record of `size` bytes. Returns False if the inbox is closed or full."""
        records = self._records
        if records is None or size > self._bytes_left:
            return False

        self._bytes_left -= size
        records.append(record)
        if records is not self._records:  # a concurrent `close` may or may not have taken this record
            with suppress(ValueError):
                records.remove(record)
                return False
        elif self._scheduled_after != (drains := self._drains):
            self._loop.call_soon_threadsafe(self.drain)
            self._scheduled_after = drains
        return True

    def open(self, bytes_max: int) -> None:
        """Start accepting records, up to a total of `bytes_max` bytes."""
        self._loop = asyncio.get_running_loop()
        self._bytes_left = bytes_max
        if self._records is None:
            self._records = deque()

    def drain(self) -> None:
        """Pass all records to `append_all`."""
        self._drains += 1
        if self._records:
            self._append_all(_pop_all(self._records))

    def close(self) -> None:
        """Drain the inbox, and accept no more records until `open` is called."""
        records = self._records
        self._records = None
        if records:
            self._append_all(_pop_all(records))


def _pop_all(records: deque[Record]) -> Iterator[Record]:
    with suppress(IndexError):
        while True:
            yield records.popleft()
