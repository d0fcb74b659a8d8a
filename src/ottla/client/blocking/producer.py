"""The producer for code without an event loop."""

import asyncio
import atexit
import logging
import os
from collections import deque
from collections.abc import Awaitable, Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from functools import wraps
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

from ottla.client import producer
from ottla.client.blocking.calling import BlockingClient, Caller, background_loop, plain, waiting
from ottla.client.configured_by import configured_by
from ottla.client.core.producer.settings import ProducerSettings
from ottla.client.core.producer.transactions import TransactionState, check_open
from ottla.client.producing.buffer import check_record
from ottla.client.producing.deliveries import DeliveryCallback, EarlierRecordFailed
from ottla.client.topic import Topic
from ottla.protocol.errors import KafkaError
from ottla.protocol.records.records import Header

P = ParamSpec("P")
Result = TypeVar("Result")
_Record = tuple[
    str, bytes | None, bytes | None, Sequence[Header], int | None, int | None, DeliveryCallback | None
]
"""The arguments of `enqueue`, serialized and checked."""
_CALLS_MAX = 10_000
"""`enqueue` waits if the background thread has not made this many calls yet."""
_log = logging.getLogger("ottla.client")
_open_feeds: "dict[_Feed, Callable[[], None]]" = {}
"""The `close` method of each producer that this process has started and not closed."""


class _Feed:
    """Passes calls of `Producer.enqueue` to the background thread, without waiting for them.

    Waiting for the other thread would take 20 times as long as enqueuing a record. All other calls
    that write wait for the earlier calls in the feed, which keeps the order.
    """

    def __init__(self, client: producer.Producer, caller: Caller) -> None:
        self._client, self._caller = client, caller
        self._calls: deque[_Record] = deque()
        self._is_scheduled, self._in_order = False, asyncio.Lock()
        self._failure: Exception | None = None

    def add(
        self,
        topic: str | Topic[Any, Any],
        value: Any = None,
        *,
        key: Any = None,
        headers: Sequence[Header] = (),
        partition: int | None = None,
        timestamp_ms: int | None = None,
        on_delivery: DeliveryCallback | None = None,
    ) -> None:
        """Serialize a record, and add its call. Raises the error of an earlier call too."""
        self._caller.check_process()
        self._raise_failure()
        if self._client.has_transactions and self in _open_feeds:
            check_open(self._client.transaction_state)
        if isinstance(topic, Topic) and topic.uses_schemas:
            topic.register_blocking()
        name, value, key = producer.serialized(topic, value, key)
        check_record(name, headers, partition, timestamp_ms)
        headers = [(each[0], each[1]) for each in headers] if headers else ()  # the caller may change them
        self._calls.append((name, value, key, headers, partition, timestamp_ms, on_delivery))
        if self not in _open_feeds:
            self.finish()  # the client refuses the record
        elif len(self._calls) > _CALLS_MAX:
            self._caller.run(self._wait_for_calls)
        elif not self._is_scheduled:
            self._is_scheduled = True
            asyncio.run_coroutine_threadsafe(self._make_calls(), self._caller.loop)

    def run_in_order(self, work: Callable[[], Awaitable[Result]]) -> Result:
        """Run `work` after the earlier calls. Raises the error of one of these instead."""

        async def run() -> Result:
            if self._calls:
                await self._wait_for_calls()
            self._raise_failure()
            return await work()

        return self._caller.run(run)

    def finish(self) -> None:
        """Wait until the earlier calls were made. Raises the first error."""
        self._caller.run(self._wait_for_calls)
        self._raise_failure()

    def discard(self) -> None:
        """Called after an abort. Wait until the client has refused the remaining calls, and ignore that."""
        self._caller.run(self._wait_for_calls)
        self._failure = None

    def _raise_failure(self) -> None:
        failure, self._failure = self._failure, None
        if failure is not None:
            raise failure

    async def _wait_for_calls(self) -> None:
        await asyncio.shield(self._make_calls())  # a call that KeyboardInterrupt stops would be made twice

    async def _make_calls(self) -> None:
        """Make the calls that are in the feed now. Later ones schedule another run."""
        async with self._in_order:
            self._is_scheduled = False
            count = len(self._calls)
            while count:
                topic, value, key, headers, partition, timestamp_ms, on_delivery = self._calls[0]
                try:
                    await self._client.enqueue(
                        topic,
                        value,
                        key=key,
                        headers=headers,
                        partition=partition,
                        timestamp_ms=timestamp_ms,
                        on_delivery=on_delivery,
                    )
                except EarlierRecordFailed as error:
                    self._failure = self._failure or error
                    continue
                except Exception as error:  # noqa: BLE001  # raised by the next call
                    self._failure = self._failure or error
                self._calls.popleft()
                count -= 1


def _later(
    method: Callable[Concatenate[producer.Producer, P], Awaitable[None]],
) -> Callable[Concatenate["Producer", P], None]:
    @wraps(method)
    def call(self: "Producer", /, *args: Any, **kwargs: Any) -> None:
        self._feed.add(*args, **kwargs)

    return call


def _in_order(
    method: Callable[Concatenate[producer.Producer, P], Awaitable[Result]],
) -> Callable[Concatenate["Producer", P], Result]:
    @wraps(method)
    def call(self: "Producer", /, *args: P.args, **kwargs: P.kwargs) -> Result:
        return self._feed.run_in_order(lambda: method(self._client, *args, **kwargs))

    return call


class Producer(BlockingClient[producer.Producer]):
    """Writes records to topics. Use it with `with`, or call `start` and `close`."""

    @configured_by(ProducerSettings)
    def __init__(self, settings: ProducerSettings) -> None:
        super().__init__(producer.Producer(**vars(settings)))
        self._feed = _Feed(self._client, self._caller)

    send = _in_order(producer.Producer.send)
    enqueue = _later(producer.Producer.enqueue)
    partitions_for = waiting(producer.Producer.partitions_for)
    begin_transaction = plain(producer.Producer.begin_transaction)
    send_offsets = waiting(producer.Producer.send_offsets)
    flush = _in_order(producer.Producer.flush)
    commit_transaction = _in_order(producer.Producer.commit_transaction)
    _start = waiting(producer.Producer.start)
    _close = waiting(producer.Producer.close)
    _abort_transaction = waiting(producer.Producer.abort_transaction)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def start(self, *, wait: bool = True) -> None:
        """Connect, like `ottla.client.Producer.start`. The producer is closed at exit, at the latest."""
        self._start(wait=wait)
        _open_feeds[self._feed] = self.close

    def close(self) -> None:
        """Write the enqueued records, and disconnect. Raises ApiError if one could not be written."""
        _open_feeds.pop(self._feed, None)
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


class _InlineExecutor(ThreadPoolExecutor):
    """Runs functions in the calling thread. At exit, thread pools no longer resolve names or compress."""

    def submit(self, fn: Callable[P, Result], /, *args: P.args, **kwargs: P.kwargs) -> Future[Result]:
        future = Future[Result]()
        try:
            future.set_result(fn(*args, **kwargs))
        except Exception as error:  # noqa: BLE001  # raised by the future
            future.set_exception(error)
        return future


@atexit.register
def _close_open_producers() -> None:
    for close in list(_open_feeds.values()):
        background_loop().set_default_executor(_InlineExecutor())
        try:
            close()
        except KafkaError as error:
            _log.error("A producer was not closed, and records were lost at exit: %s", error)


os.register_at_fork(after_in_child=_open_feeds.clear)
