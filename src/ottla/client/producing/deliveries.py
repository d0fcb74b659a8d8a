"""Reports the outcome of each write to the application."""

import asyncio
import logging
from collections.abc import Callable
from functools import partial
from inspect import CO_COROUTINE
from typing import Any, NamedTuple

from ottla.client.core.producer.producer import Failed, Outcome
from ottla.client.producing.enqueued_writes import EnqueuedWrites, writes_of_handler
from ottla.client.runtime.error_details import log_failure
from ottla.client.serdes.invalid_data import describe_error
from ottla.protocol.errors import ApiError

_log = logging.getLogger("ottla.client")


class RecordMetadata(NamedTuple):
    """Where a record was written.

    Java: `RecordMetadata`.

    Example:
        ```python
        written = await producer.send("vitals", "72")
        print(written.topic, written.partition, written.offset)
        ```
    """

    topic: str
    partition: int
    offset: int
    """The record's offset, or -1 if the broker didn't return one (with `acks=0`, or for a duplicate)."""


class EarlierRecordFailed(ApiError):
    """A previously enqueued record could not be written. This call's record was not enqueued.

    `__cause__` is the earlier record's error, such as RecordTooLarge.
    """


DeliveryCallback = Callable[[RecordMetadata | ApiError], None]


class Deliveries:
    """Runs delivery callbacks, and remembers the first failure of any record that has no callback."""

    def __init__(self, *, remembers_failures: bool) -> None:
        self._remembers_failures = remembers_failures
        self._failure: EarlierRecordFailed | None = None
        self._completed = asyncio.Event()
        self.written_records = self.failed_records = 0
        self.on_outcome: Callable[[Outcome], None] = _notify_all
        """Handles a completed batch's tickets. Connect replaces this, because its tickets aren't
        callbacks."""

    @property
    def has_failure(self) -> bool:
        """Whether a record has failed and the application hasn't been told yet."""
        return self._failure is not None

    def complete(self, outcomes: list[Outcome]) -> None:
        """Run the callbacks for all records in these batches, and wake any waiting callers."""
        for outcome in outcomes:
            batch = outcome.batch
            if isinstance(outcome, Failed):
                self.failed_records += batch.count
                if len(batch.tickets) < batch.count and self._remembers_failures:
                    text = f"A record for {batch.partition} could not be written: {outcome.error}"
                    if self._failure is None:
                        self._failure = EarlierRecordFailed(outcome.error.code, text)
                        self._failure.__cause__ = outcome.error
            else:
                self.written_records += batch.count
            self.on_outcome(outcome)
        self._completed.set()

    async def wait_for_next(self) -> None:
        """Wait until `complete` is called."""
        self._completed.clear()
        await self._completed.wait()

    def raise_failure(self) -> None:
        """Raise the remembered error once. A handler only sees errors for its own records."""
        if (writes := writes_of_handler()) is not None:
            writes.raise_failure()
            return

        failure = self._failure
        self._failure = None
        if failure is not None:
            raise failure

    def log_failure(self) -> None:
        """Log the remembered error once, for a cancelled caller that can't raise it."""
        if self._failure is not None:
            _log.error("A producer was cancelled, and records were lost. %s", self._failure)
            self._failure = None


def settle(future: "asyncio.Future[RecordMetadata]", result: RecordMetadata | ApiError) -> None:
    """Resolve the future that a record's caller is awaiting, unless the caller was cancelled."""
    if future.done():
        return
    if isinstance(result, ApiError):
        future.set_exception(result)
    else:
        future.set_result(result)


def notify_handler(
    writes: EnqueuedWrites, on_delivery: DeliveryCallback | None, result: RecordMetadata | ApiError
) -> None:
    """Pass a record's result to the handler call that enqueued it, and to its `on_delivery`."""
    writes.on_result(result)
    if on_delivery is not None:
        on_delivery(result)


def check_callback(on_delivery: object) -> None:
    """Raise TypeError unless `on_delivery` is a plain function."""
    # This runs for every record, and `inspect.iscoroutinefunction` would take as long as enqueuing it.
    code = getattr(on_delivery.func if isinstance(on_delivery, partial) else on_delivery, "__code__", None)
    if not callable(on_delivery) or (code is not None and code.co_flags & CO_COROUTINE):
        raise TypeError(
            "on_delivery must be a plain function. In a coroutine, use `await producer.send(...)`."
        )


def notify(ticket: Any, result: RecordMetadata | ApiError) -> None:
    """Call `on_delivery`, logging any error. Only SystemExit and KeyboardInterrupt propagate."""
    try:
        ticket(result)
    except (Exception, asyncio.CancelledError) as error:  # noqa: BLE001  # must not stop the client
        message = "The on_delivery callback failed for %r: %s"
        log_failure(_log, error, message, result, describe_error(error), level=logging.ERROR)


def _notify_all(outcome: Outcome) -> None:
    if isinstance(outcome, Failed):
        for _, ticket in outcome.batch.tickets:
            _notify(ticket, outcome.error)
        return

    (topic, partition) = outcome.batch.partition
    base = outcome.base_offset
    for index, ticket in outcome.batch.tickets:
        _notify(ticket, RecordMetadata(topic, partition, base + index if base >= 0 else -1))


def _notify(ticket: Any, result: RecordMetadata | ApiError) -> None:
    """Like `notify`, but defer SystemExit and KeyboardInterrupt until the whole batch is complete."""
    try:
        notify(ticket, result)
    except (SystemExit, KeyboardInterrupt) as error:
        asyncio.get_running_loop().call_soon(_raise, error)


def _raise(error: BaseException) -> None:
    raise error
