"""The producer for code without an event loop."""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from functools import wraps
from typing import Any, Concatenate, ParamSpec, Self

from ottla.client import producer
from ottla.client.blocking.calling import BlockingClient, Caller, plain, waiting
from ottla.client.configured_by import configured_by
from ottla.client.core.producer.settings import ProducerSettings
from ottla.client.core.producer.transactions import TransactionState, check_open
from ottla.client.producing.deliveries import EarlierRecordFailed

P = ParamSpec("P")
_CALLS_MAX = 10_000
"""`enqueue` waits if the background thread has not made this many calls yet."""


class _Feed:
    """Passes calls of `Producer.enqueue` to the background thread, without waiting for them.

    Waiting for the other thread would take 20 times as long as enqueuing a record.
    """

    def __init__(self, client: producer.Producer, caller: Caller) -> None:
        self._client, self._caller = client, caller
        self._calls: deque[tuple[tuple[Any, ...], dict[str, Any]]] = deque()
        self._is_running, self._in_order = False, asyncio.Lock()
        self._failure: Exception | None = None

    def add(self, *args: Any, **kwargs: Any) -> None:
        """Add a call. Raises the error of an earlier one, and RuntimeError after a fork."""
        self._caller.check_process()
        self._raise_failure()
        self._calls.append((args, kwargs))
        if len(self._calls) > _CALLS_MAX:
            self._caller.run(self._make_calls)
        elif not self._is_running:
            self._is_running = True
            asyncio.run_coroutine_threadsafe(self._make_calls(), self._caller.loop)

    def finish(self) -> None:
        """Wait until all calls were made. Raises the first error."""
        self._caller.run(self._make_calls)
        self._raise_failure()

    def discard(self) -> None:
        """Called after an abort. Wait until the client has refused the remaining calls, and ignore that."""
        self._caller.run(self._make_calls)
        self._failure = None

    def _raise_failure(self) -> None:
        failure, self._failure = self._failure, None
        if failure is not None:
            raise failure

    async def _make_calls(self) -> None:
        async with self._in_order:
            while self._calls:
                args, kwargs = self._calls[0]
                try:
                    await self._client.enqueue(*args, **kwargs)
                except EarlierRecordFailed as error:
                    self._failure = self._failure or error
                    continue
                except Exception as error:  # noqa: BLE001  # raised by the next call
                    self._failure = self._failure or error
                self._calls.popleft()
            self._is_running = False


def _later(
    method: Callable[Concatenate[producer.Producer, P], Awaitable[None]],
) -> Callable[Concatenate["Producer", P], None]:
    @wraps(method)
    def call(self: "Producer", /, *args: P.args, **kwargs: P.kwargs) -> None:
        if self._client.has_transactions:
            check_open(self._client.transaction_state)
        self._feed.add(*args, **kwargs)

    return call


class Producer(BlockingClient[producer.Producer]):
    """Writes records to topics. Use it with `with`, or call `start` and `close`."""

    @configured_by(ProducerSettings)
    def __init__(self, settings: ProducerSettings) -> None:
        super().__init__(producer.Producer(**vars(settings)))
        self._feed = _Feed(self._client, self._caller)

    start = waiting(producer.Producer.start)
    send = waiting(producer.Producer.send)
    enqueue = _later(producer.Producer.enqueue)
    partitions_for = waiting(producer.Producer.partitions_for)
    begin_transaction = plain(producer.Producer.begin_transaction)
    send_offsets = waiting(producer.Producer.send_offsets)
    _flush = waiting(producer.Producer.flush)
    _close = waiting(producer.Producer.close)
    _commit_transaction = waiting(producer.Producer.commit_transaction)
    _abort_transaction = waiting(producer.Producer.abort_transaction)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        """Write the enqueued records, and disconnect. Raises ApiError if one could not be written."""
        try:
            self._feed.finish()
        finally:
            self._close()

    @property
    def client(self) -> producer.Producer:
        """The client that the background thread uses."""
        return self._client

    def finish_enqueuing(self) -> None:
        """Wait until all records are in the buffer. Raises the error of one that is not."""
        self._feed.finish()

    def flush(self) -> None:
        """Wait until all records are written. Raises EarlierRecordFailed if one was not."""
        self._feed.finish()
        self._flush()

    def commit_transaction(self) -> None:
        """Write the enqueued records and commit. Raises ApiError if the transaction must be aborted."""
        self._feed.finish()
        self._commit_transaction()

    def abort_transaction(self) -> None:
        """Discard the records and offsets of the transaction. Raises ApiError, CallTimedOut."""
        try:
            self._abort_transaction()
        finally:
            self._feed.discard()

    @property
    def transaction_state(self) -> TransactionState:
        """The state of the current or last transaction, such as `OPEN`, `COMMITTED` or `ABORTED`."""
        return self._client.transaction_state

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """Write all records of the `with` block or none. An exception aborts the transaction."""
        transaction = self._client.transaction()
        self._caller.run(transaction.__aenter__)
        try:
            yield
            self._feed.finish()
        except BaseException as error:
            raised = error
            try:
                self._caller.run(lambda: transaction.__aexit__(type(raised), raised, raised.__traceback__))
            finally:
                self._feed.discard()
            raise
        self._caller.run(lambda: transaction.__aexit__(None, None, None))
