"""The interface for a worker's record logs, and an in-memory implementation."""

import logging
from collections.abc import Callable, Sequence
from contextlib import AbstractAsyncContextManager, nullcontext
from typing import Protocol

from ottla.connect.core.entries import Entry

Apply = Callable[[int, bytes, bytes | None], None]
"""A callback that receives each record's offset, key and value. It raises ValueError if the record is
malformed."""
_log = logging.getLogger("ottla.connect")


class Log(Protocol):
    """A compacted sequence of records. A worker's state only changes by applying these records."""

    def reading(self, apply: Apply) -> AbstractAsyncContextManager[None]:
        """Apply all stored records, and keep applying new records until the `async with` block ends."""

    async def append(self, entries: Sequence[Entry]) -> None:
        """Store records durably, and wait until they are applied. Raises KafkaError or ConnectError."""

    async def read_to_end(self) -> None:
        """Wait until every record stored so far, by any worker, has been applied. Raises KafkaError."""

    async def check(self) -> None:
        """Raise KafkaError if the log no longer exists. This doesn't wait for open transactions."""


class MemoryLog:
    """A log that persists nothing. As in Kafka, a standalone worker forgets its connectors on exit."""

    def __init__(self) -> None:
        self._next_offset = 0

    def reading(self, apply: Apply) -> AbstractAsyncContextManager[None]:
        self._apply = apply
        return nullcontext()

    async def append(self, entries: Sequence[Entry]) -> None:
        for key, value in entries:
            self._next_offset += 1
            self._apply(self._next_offset, key, value)

    async def read_to_end(self) -> None:
        pass

    async def check(self) -> None:
        pass


def apply_or_skip(apply: Apply, place: str, offset: int, key: bytes | None, value: bytes | None) -> None:
    """Apply a record, or skip it if it is malformed.

    Kafka also skips malformed records, so that workers can still start.
    """
    try:
        apply(offset, key or b"", value)
    except (ValueError, RecursionError):
        _log.warning("Skipping the record at offset %d of %s: it has an unknown format.", offset, place)
