"""Tracks the records that a handler call enqueues.

These records must be written before the call's input counts as handled.
"""

import asyncio
from collections.abc import Awaitable
from contextlib import suppress
from contextvars import ContextVar
from typing import Final, TypeVar

from ottla.protocol.errors import ApiError

Result = TypeVar("Result")
ENQUEUED_WRITES: Final[ContextVar["EnqueuedWrites | None"]] = ContextVar("ENQUEUED_WRITES", default=None)
"""Set inside a handler and inherited by any tasks that it starts, which may outlive the call."""


class EnqueuedWrites:
    """Collects record results, so that an error reaches the handler call that enqueued the record.

    The producer may be running in a different thread from the handler's consumer.
    """

    def __init__(self) -> None:
        self.is_open = True
        """Whether the call is still running."""
        self._fenced_producer: object = None
        self.enqueued_count = 0
        self._completed_count = 0
        self._failure: ApiError | None = None
        self._loop = asyncio.get_running_loop()
        self._waiters: list[asyncio.Event] = []
        self._waiting_since_s: list[float] = []
        self._longest_wait_s = 0.0

    @property
    def longest_wait_s(self) -> float:
        """The call's longest wait for a single acknowledgement, including waits that are in progress."""
        now_s = self._loop.time()
        return max(self._longest_wait_s, now_s - min(self._waiting_since_s, default=now_s))

    async def timed(self, acknowledgement: Awaitable[Result]) -> Result:
        """Await an acknowledgement, and time the wait so that it isn't blamed on the handler."""
        started_s = self._loop.time()
        self._waiting_since_s.append(started_s)
        try:
            return await acknowledgement
        finally:
            self._longest_wait_s = max(self._longest_wait_s, self._loop.time() - started_s)
            self._waiting_since_s.remove(started_s)

    @property
    def is_complete(self) -> bool:
        return self._completed_count >= self.enqueued_count

    def on_result(self, result: object) -> None:
        """Called by the producer with a record's result."""
        if isinstance(result, ApiError) and self._failure is None:
            self._failure = result
        with suppress(RuntimeError):  # the consumer's event loop is closed
            self._loop.call_soon_threadsafe(self._count_result)

    async def wait(self) -> None:
        """Wait until every record has been written or has failed, then raise the first ApiError, if any."""
        while not self.is_complete:
            self._waiters.append(asyncio.Event())
            await self._waiters[-1].wait()
        self.raise_failure()

    def raise_failure(self) -> None:
        if self._failure is not None:  # every record in a batch shares this error, so raise a copy
            raise ApiError(self._failure.code, f"An enqueued record was not written: {self._failure}")

    def fence(self, producer: object) -> None:
        """Reject this call's future writes to a transactional producer, because the call has failed."""
        self._fenced_producer = producer

    def check_not_fenced(self, producer: object) -> None:
        if producer is self._fenced_producer:
            raise RuntimeError(
                "The handler call that started this code failed or timed out, so the code can no longer "
                "write to a transaction. If this task also serves other records, start it outside the "
                "handler, or with `asyncio.create_task(..., context=contextvars.Context())`."
            )

    def _count_result(self) -> None:
        self._completed_count += 1
        while self._waiters and self.is_complete:
            self._waiters.pop().set()


def writes_of_handler() -> EnqueuedWrites | None:
    """Return the writes for the handler call that is currently running, or None outside a handler."""
    writes = ENQUEUED_WRITES.get()
    return writes if writes is not None and writes.is_open else None
