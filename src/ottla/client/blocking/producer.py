"""The producer for code without an event loop."""

import atexit
import logging
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial, wraps
from multiprocessing.util import Finalize, register_after_fork
from typing import Any, ParamSpec, Self, TypeVar, overload

from ottla.client import producer
from ottla.client.blocking.delivery_thread import DeliveryThread
from ottla.client.blocking.loop_bridge import BlockingClient, background_loop, plain, waiting
from ottla.client.configuring.configured_by import configured_by
from ottla.client.core.health import Health
from ottla.client.core.producer.appender import Headers
from ottla.client.core.producer.settings import ProducerSettings
from ottla.client.core.producer.transactions import TransactionState
from ottla.client.producing.deliveries import DeliveryCallback, RecordMetadata, check_callback
from ottla.client.producing.enqueued_writes import ENQUEUED_WRITES
from ottla.client.topic import Key, Topic, Value, schemas_of
from ottla.host.system_calls import after_fork
from ottla.protocol.errors import KafkaError

P = ParamSpec("P")
Result = TypeVar("Result")
_log = logging.getLogger("ottla.client")
_open_producers: "set[Producer]" = set()
"""The producers that this process has started but not yet closed."""


def _with_callbacks(method: Callable[[producer.Producer], Awaitable[None]]) -> Callable[["Producer"], None]:
    """Like `waiting`, but also wait for the delivery callbacks that `method` triggers."""

    @wraps(method)
    def call(self: "Producer") -> None:
        self._complete(partial(method, self._client))

    return call


class Producer(BlockingClient[producer.Producer]):
    """Writes records to topics, from any thread. Use it with `with`, or call `start` and `close`.

    Java: `KafkaProducer`.

    Example:
        ```
        with Producer(bootstrap_servers="localhost:9092") as producer:
            producer.send("vitals", "72", key="ana")
        ```
    """

    @configured_by(ProducerSettings)
    def __init__(self, settings: ProducerSettings) -> None:
        super().__init__(producer.Producer(**vars(settings)))
        self._callbacks = DeliveryThread()
        self._is_traced = settings.enable_tracing

    partitions_for = waiting(producer.Producer.partitions_for)
    metrics = plain(producer.Producer.metrics)
    begin_transaction = plain(producer.Producer.begin_transaction)
    send_offsets = waiting(producer.Producer.send_offsets)
    flush = _with_callbacks(producer.Producer.flush)
    commit_transaction = _with_callbacks(producer.Producer.commit_transaction)
    abort_transaction = _with_callbacks(producer.Producer.abort_transaction)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *error: object) -> None:
        self._caller.close_on_exit(self.close)

    @property
    def health(self) -> Health:
        """The producer's status for health checks, such as running, waiting during an outage, or failed."""
        return self._client.health

    def start(self, *, wait: bool = True) -> None:
        """Connect, like `ottla.client.Producer.start`.

        If the producer is still open when the process exits, it is closed automatically.
        """
        self._caller.run(partial(self._client.start, wait=wait))
        _open_producers.add(self)

    def close(self, *, timeout_ms: int | None = None) -> None:
        """Write the enqueued records, and disconnect. See `ottla.client.Producer.close`."""
        _open_producers.discard(self)
        try:
            self._caller.run(partial(self._client.close, timeout_ms=timeout_ms))
        finally:
            self._callbacks.close()

    @overload
    def send(
        self,
        topic: str,
        value: bytes | str | None = None,
        *,
        key: bytes | str | None = None,
        headers: Headers = (),
        partition: int | None = None,
        timestamp_ms: int | None = None,
    ) -> RecordMetadata: ...

    @overload
    def send(
        self,
        topic: Topic[Key, Value],
        value: Value | None = None,
        *,
        key: Key | None = None,
        headers: Headers = (),
        partition: int | None = None,
        timestamp_ms: int | None = None,
    ) -> RecordMetadata: ...

    def send(
        self,
        topic: str | Topic[Any, Any],
        value: Any = None,
        *,
        key: Any = None,
        headers: Headers = (),
        partition: int | None = None,
        timestamp_ms: int | None = None,
    ) -> RecordMetadata:
        """Write a record, and return its partition and offset. See `ottla.client.Producer.send`."""
        name, value, key, headers = _register_and_serialize(topic, value, key, headers)
        send = partial(
            self._client.send,
            name,
            value,
            key=key,
            headers=headers,
            partition=partition,
            timestamp_ms=timestamp_ms,
        )
        return self._caller.run(send)

    @overload
    def enqueue(
        self,
        topic: str,
        value: bytes | str | None = None,
        *,
        key: bytes | str | None = None,
        headers: Headers = (),
        partition: int | None = None,
        timestamp_ms: int | None = None,
        on_delivery: DeliveryCallback | None = None,
    ) -> None: ...

    @overload
    def enqueue(
        self,
        topic: Topic[Key, Value],
        value: Value | None = None,
        *,
        key: Key | None = None,
        headers: Headers = (),
        partition: int | None = None,
        timestamp_ms: int | None = None,
        on_delivery: DeliveryCallback | None = None,
    ) -> None: ...

    def enqueue(
        self,
        topic: str | Topic[Any, Any],
        value: Any = None,
        *,
        key: Any = None,
        headers: Headers = (),
        partition: int | None = None,
        timestamp_ms: int | None = None,
        on_delivery: DeliveryCallback | None = None,
    ) -> None:
        """Add a record to the buffer. See `ottla.client.Producer.enqueue`.

        `on_delivery` runs in a dedicated thread, so it may block and may call any client.
        """
        self._caller.check_process()
        name, value, key, headers = _register_and_serialize(topic, value, key, headers)

        if on_delivery is not None:
            check_callback(on_delivery)
            self._callbacks.prepare()
            on_delivery = partial(self._callbacks.post, on_delivery)

        needs_event_loop = self._is_traced or ENQUEUED_WRITES.get() is not None
        if needs_event_loop or not self._client.buffer.offer(
            name, value, key, headers, partition, timestamp_ms, on_delivery
        ):
            enqueue = partial(
                self._client.enqueue,
                name,
                value,
                key=key,
                headers=headers,
                partition=partition,
                timestamp_ms=timestamp_ms,
                on_delivery=on_delivery,
            )
            self._caller.run(enqueue)

    @property
    def client(self) -> producer.Producer:
        """The underlying asyncio producer, which runs in the background thread."""
        return self._client

    @property
    def transaction_state(self) -> TransactionState:
        """The state of the current or last transaction, such as `OPEN`, `COMMITTED` or `ABORTED`."""
        return self._client.transaction_state

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """Write the records sent in the `with` block atomically. An exception aborts the transaction."""
        has_begun = False

        async def begin() -> None:  # a KeyboardInterrupt can hide the call's success from the caller
            nonlocal has_begun
            await self._client._begin_block()  # noqa: SLF001  # the wrapper shares the client's internals
            has_begun = True

        async def recover(error: BaseException) -> bool:
            return has_begun and await self._client._recover_block(error)  # noqa: SLF001

        try:
            self._caller.run(begin)
            yield
            self._caller.run(self._client.commit_transaction)
        except BaseException as error:
            if not self._complete(partial(recover, error)):
                raise
        self._callbacks.wait()

    def _complete(self, work: Callable[[], Awaitable[Result]]) -> Result:
        """Run `work`, then wait for the delivery callbacks that it triggered.

        This covers both the records that were written and the records that failed.
        """
        try:
            result = self._caller.run(work)
        except KafkaError:
            self._callbacks.wait()
            raise
        self._callbacks.wait()
        return result


def _register_and_serialize(
    topic: str | Topic[Any, Any], value: Any, key: Any, headers: Headers
) -> tuple[str, bytes | None, bytes | None, Headers]:
    if isinstance(topic, Topic) and not schemas_of(topic).are_registered:
        topic.register_blocking()
    return producer.serialized(topic, value, key, headers)


class _InlineExecutor(ThreadPoolExecutor):
    """An executor that runs functions in the calling thread.

    Thread pools reject work at interpreter exit, but the final flush still needs DNS lookups and compression.
    """

    def submit(self, fn: Callable[P, Result], /, *args: P.args, **kwargs: P.kwargs) -> Future[Result]:
        future = Future[Result]()
        try:
            future.set_result(fn(*args, **kwargs))
        except Exception as error:  # noqa: BLE001  # re-raised by the future
            future.set_exception(error)
        return future


def _finish_open_producers(finish: Callable[[Producer], None]) -> None:
    for unclosed in list(_open_producers):
        background_loop().set_default_executor(_InlineExecutor())
        try:
            finish(unclosed)
        except KafkaError as error:
            _log.error("A producer was not closed, and records were lost at exit: %s", error)


def _flush_at_end_of_child(_: object = None) -> None:
    """Arrange to flush when a `multiprocessing` child exits, since it won't run `atexit` hooks.

    The producers are left open, because the child's other threads may still be using them.
    """
    Finalize(None, _finish_open_producers, (Producer.flush,), exitpriority=0)


atexit.register(_finish_open_producers, Producer.close)
_flush_at_end_of_child()
register_after_fork(Producer, _flush_at_end_of_child)  # a new child discards inherited finalizers
after_fork(_open_producers.clear)
