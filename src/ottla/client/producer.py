"""The producer: writes records to topics."""

import asyncio
import sys
from collections import defaultdict
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager, suppress
from functools import partial
from typing import Any, Self, overload

from ottla.client.configuring.arguments import check_ranges, checked
from ottla.client.configuring.configured_by import configured_by
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.health import Health
from ottla.client.core.producer.appender import Headers, as_headers
from ottla.client.core.producer.batch import EncodedRecord
from ottla.client.core.producer.producer import ProducerCore
from ottla.client.core.producer.settings import ProducerSettings
from ottla.client.core.producer.transactions import Transactions, TransactionState
from ottla.client.diagnostics.first_connection import connect
from ottla.client.diagnostics.telemetry import Telemetry
from ottla.client.producing.buffer import RecordBuffer
from ottla.client.producing.deliveries import (
    Deliveries,
    DeliveryCallback,
    RecordMetadata,
    check_callback,
    notify_handler,
    settle,
)
from ottla.client.producing.enqueued_writes import ENQUEUED_WRITES, writes_of_handler
from ottla.client.producing.partitioners import Partitioners
from ottla.client.producing.sender import Sender
from ottla.client.producing.transaction_methods import TransactionMethods
from ottla.client.producing.transactions import TransactionCalls
from ottla.client.runtime.background import ignore_outcome
from ottla.client.runtime.closing import closing
from ottla.client.runtime.ports import current_ports
from ottla.client.serdes.serde import RawBytes
from ottla.client.topic import Key, Topic, Value, name_of, schemas_of
from ottla.metrics.sensors import MetricName

_RAW = RawBytes()


class Producer(TransactionMethods):
    """Writes records to topics. Use it with `async with`, or call `start` and `close`.

    `send` waits until a record is written. Use `enqueue` to write many records: it returns as soon as the
    record is in the buffer, and any error is raised by the next call.

    Java: `KafkaProducer`.

    Example:
        ```
        async with Producer(bootstrap_servers="localhost:9092") as producer:
            await producer.send("vitals", "72", key="ana")
        ```
    """

    @configured_by(ProducerSettings)
    def __init__(self, settings: ProducerSettings) -> None:
        self._cluster = cluster = Cluster(settings.addresses, settings, kind="producer")
        self._transactions = transactions = (
            None
            if settings.transactional_id is None
            else Transactions(settings.transactional_id, settings.transaction_timeout_ms)
        )
        self._core = core = ProducerCore(
            settings, cluster.view, current_ports().entropy, transactions=transactions
        )
        self._calls = None if transactions is None else TransactionCalls(cluster, core, transactions)

        self._deliveries = Deliveries(remembers_failures=transactions is None)
        partitioners = self._partitioners = Partitioners(settings, cluster, core)
        self._sender = Sender(settings, cluster, core, partitioners, self._deliveries, self._calls)
        self.buffer = RecordBuffer(settings, core, partitioners, self._sender, self._deliveries, transactions)
        self._appender = self.buffer.appender

        self._telemetry = Telemetry(cluster, "producer")
        self._watch_metrics(settings)
        self._trace = _producing_spans() if settings.enable_tracing else None

        self._starting = asyncio.Lock()
        self._registering = defaultdict[str, asyncio.Lock](asyncio.Lock)
        """One FIFO lock per topic, which keeps records in order while the topic's schemas are being
        registered."""
        self._registering_calls = 0
        """The number of calls that hold or are waiting for a lock in `_registering`. Later calls must not
        overtake them."""

    async def start(self, *, wait: bool = True) -> None:
        """Connect, and fence any older producers that have the same `transactional_id`.

        Raises ConnectionFailed, with the reason, if it can't connect within
        `socket_connection_setup_timeout_ms`. With `wait=False`, it returns immediately and connects in the
        background, for as long as it takes.
        """
        async with self._starting:
            self.buffer.check_not_closed()
            if self._sender.is_started:
                self._sender.check_open()
                return

            if wait:
                await connect(self._cluster)
            self._sender.start()
            self._telemetry.start()

            if self._calls is not None:
                try:
                    await self._calls.initialize()
                except BaseException:
                    await self.close()
                    raise

    async def close(self, *, timeout_ms: int | None = None) -> None:
        """Write the enqueued records, and disconnect. Raises ApiError if a record could not be written.

        An open transaction is aborted, and an interrupted commit is completed. If the caller is handling a
        cancellation, as in a `finally` block, lost records are logged instead, because raising an error would
        replace the cancellation.

        Args:
            timeout_ms: How long to wait for the brokers. Any records that are still unwritten then fail.
                Default: until each record is written or exceeds `delivery_timeout_ms`.
        """
        check_ranges(timeout_ms=timeout_ms)
        await self._close(timeout_ms, is_cancelled=isinstance(sys.exception(), asyncio.CancelledError))

    async def _close(self, timeout_ms: int | None, *, is_cancelled: bool) -> None:
        try:
            async with closing(self._sender.close, self._telemetry.close, self._cluster.close):
                with suppress(TimeoutError):
                    async with asyncio.timeout(None if timeout_ms is None else timeout_ms / 1000):
                        await self.buffer.close()
                        await self._end_transaction()
                        self.buffer.drain_inbox()
                        await self._sender.flush()
        except asyncio.CancelledError:
            self._deliveries.log_failure()
            raise

        if is_cancelled:
            self._deliveries.log_failure()
        else:
            self._deliveries.raise_failure()

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, *error: object) -> None:
        await self._close(timeout_ms=None, is_cancelled=asyncio.CancelledError in error)

    @overload
    async def send(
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
    async def send(
        self,
        topic: Topic[Key, Value],
        value: Value | None = None,
        *,
        key: Key | None = None,
        headers: Headers = (),
        partition: int | None = None,
        timestamp_ms: int | None = None,
    ) -> RecordMetadata: ...

    async def send(
        self,
        topic: str | Topic[Any, Any],
        value: Any = None,
        *,
        key: Any = None,
        headers: Headers = (),
        partition: int | None = None,
        timestamp_ms: int | None = None,
    ) -> RecordMetadata:
        """Write a record, and return its partition and offset.

        Concurrent calls share requests, so they are faster than sequential calls. If the call is cancelled,
        the record may still be written.

        Java: `KafkaProducer.send`.

        Args:
            topic: A typed `Topic`, or a topic name if you are sending bytes or strings.
            value: The payload. None is a tombstone, which deletes the key from a compacted topic.
            key: Records with the same key go to the same partition, and keep their order.
            headers: A dict, or (name, value) pairs. Values are bytes, or strings (UTF-8).
            partition: An explicit partition, which overrides partitioning by key.
            timestamp_ms: Milliseconds since 1970. Default: now.

        Raises:
            TypeError: The key or the value can't be encoded.
            RequestTimedOut: The record was not acknowledged within `delivery_timeout_ms`.
            ApiError: The cluster rejected the record, for example with RecordTooLarge.

        Example:
            ```
            written = await producer.send("vitals", "72", key="ana", headers={"unit": "bpm"})
            print(written.partition, written.offset)
            ```
        """
        if isinstance(topic, Topic) and schemas_of(topic).subjects:
            await self._register(topic)
        name, value, key, headers = serialized(topic, value, key, headers)
        if self._trace is None:
            return await self._send(name, value, key, headers, partition, timestamp_ms)
        with self._trace("send", name, headers or ()) as traced:
            return await self._send(name, value, key, traced, partition, timestamp_ms)

    async def _send(
        self,
        name: str,
        value: bytes | None,
        key: bytes | None,
        headers: Headers,
        partition: int | None,
        timestamp_ms: int | None,
    ) -> RecordMetadata:
        if (writes := ENQUEUED_WRITES.get()) is not None:
            writes.check_not_fenced(self)

        written: asyncio.Future[RecordMetadata] = asyncio.get_running_loop().create_future()
        ticket = partial(settle, written)
        if (batch := self._appender.append(name, value, key, headers, partition, timestamp_ms)) is None:
            try:
                batch = await self.buffer.wait_and_append(
                    name, value, key, headers, partition, timestamp_ms, ticket
                )
            except asyncio.CancelledError:  # the record may already be appended
                written.add_done_callback(ignore_outcome)
                raise
        else:
            batch.tickets.append((batch.count - 1, ticket))

        batch.awaited = True
        self._sender.wake()
        return await (written if writes is None else writes.timed(written))

    @overload
    async def enqueue(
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
    async def enqueue(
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

    async def enqueue(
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
        """Buffer a record for a background task to send. This waits only if the buffer is full.

        The record is serialized before this returns, and each partition receives its records in order.

        Inside a `process` handler, the consumed record counts as handled only after this record is written.

        Java: `KafkaProducer.send`.

        Args:
            on_delivery: A plain function that receives the record's RecordMetadata or ApiError. Errors that
                the function raises are logged. The other arguments are the same as for `send`.

        Raises:
            EarlierRecordFailed: An earlier record without `on_delivery` could not be written.
            RequestTimedOut: The buffer stayed full for `max_block_ms`, or the topic was missing for that
                long.

        Example:
            ```
            for pulse in range(60, 100):
                await producer.enqueue("vitals", str(pulse), key="ana")
            await producer.flush()
            ```
        """
        if on_delivery is not None:
            check_callback(on_delivery)

        if topic.__class__ is str and value.__class__ is bytes and (key is None or key.__class__ is bytes):
            name = topic  # fast path: avoids a function call per record
        else:
            if isinstance(topic, Topic) and schemas_of(topic).subjects:
                await self._register(topic)
            name, value, key, headers = serialized(topic, value, key, headers)

        if self._trace is not None:
            with self._trace("create", name, headers or ()) as traced:
                headers = traced

        if (writes := ENQUEUED_WRITES.get()) is not None:
            writes.check_not_fenced(self)
            await self._enqueue_in_handler(name, value, key, headers, partition, timestamp_ms, on_delivery)
        elif (batch := self._appender.append(name, value, key, headers, partition, timestamp_ms)) is None:
            await self.buffer.wait_and_append(name, value, key, headers, partition, timestamp_ms, on_delivery)
        elif on_delivery is not None:
            batch.tickets.append((batch.count - 1, on_delivery))

    async def _enqueue_in_handler(
        self,
        name: str,
        value: bytes | None,
        key: bytes | None,
        headers: Headers,
        partition: int | None,
        timestamp_ms: int | None,
        on_delivery: DeliveryCallback | None = None,
    ) -> None:
        """Enqueue a record, and report its outcome to the current `process` handler, if there is one."""
        writes = None if self.has_transactions else writes_of_handler()  # transactions check at commit
        ticket = on_delivery if writes is None else partial(notify_handler, writes, on_delivery)
        batch = await self.buffer.wait_and_append(name, value, key, headers, partition, timestamp_ms, ticket)

        if writes is not None:
            writes.enqueued_count += 1
            batch.awaited = True
            self._sender.wake()

    async def enqueue_all(self, records: Iterable[EncodedRecord]) -> None:
        """Enqueue many records that are already encoded. This is faster than calling `enqueue` for each.

        Each record is a tuple of topic, partition hash, key, value, timestamp in milliseconds and headers.
        The partition is this hash modulo the number of partitions. If the hash is None, the key determines
        the partition.

        :meta private:
        """
        remaining = iter(records)
        partitioners = self._partitioners
        is_in_handler = writes_of_handler() is not None

        while waiting := next(remaining, None) if is_in_handler else self._appender.append_all(remaining):
            topic, partition_hash, key, value, timestamp_ms, headers = waiting
            partition = None
            if partition_hash is not None:
                if topic not in partitioners:
                    transaction = self.buffer.check_open()
                    await partitioners.find(topic)
                    self.buffer.check_open(transaction)
                partition = partition_hash % len(partitioners[topic].partitions)

            await self._enqueue_in_handler(topic, value, key, headers, partition, timestamp_ms)

    async def flush(self) -> None:
        """Wait until all earlier records are written. Raises EarlierRecordFailed if a record has failed.

        Java: `KafkaProducer.flush`.
        """
        self.buffer.drain_inbox()
        writes = ENQUEUED_WRITES.get()
        await (self._sender.flush() if writes is None else writes.timed(self._sender.flush()))
        self._deliveries.raise_failure()

    @checked
    async def partitions_for(self, topic: str | Topic[Any, Any]) -> list[int]:
        """Return a topic's partitions, creating the topic if the cluster allows it. Raises ApiError.

        Java: `KafkaProducer.partitionsFor`.
        """
        await self._partitioners.find(name_of(topic))
        return self._cluster.view.partitions_of(name_of(topic))

    @property
    def health(self) -> Health:
        """The producer's status for health checks, such as running, waiting during an outage, or failed."""
        if self.has_transactions and self.transaction_state is TransactionState.FAILED:
            return Health(
                "failed", "A transaction could not be aborted. Another producer may be using the same id."
            )
        return self._cluster.health(is_started=self._sender.is_started)

    def metrics(self) -> dict[MetricName, float]:
        """Return the current metrics, using the same names and groups as the Java client."""
        return self._cluster.metrics.values("producer")

    def _watch_metrics(self, settings: ProducerSettings) -> None:
        metrics = self._cluster.metrics
        deliveries = self._deliveries
        core = self._core

        metrics.watch_total("record.send", lambda: deliveries.written_records)
        metrics.watch_total("record.error", lambda: deliveries.failed_records)
        metrics.watch_gauge("buffer.available.bytes", lambda: settings.buffer_memory - core.buffered_bytes)

    async def _register(self, topic: Topic[Any, Any]) -> None:
        if schemas_of(topic).are_registered and not self._registering_calls:
            return

        transaction = self.buffer.check_open()
        self._registering_calls += 1
        try:
            async with self._registering[topic.name]:
                await topic.register()
        finally:
            self._registering_calls -= 1

        self.buffer.check_open(transaction)


def _producing_spans() -> Callable[[str, str, Headers], AbstractContextManager[Headers]]:
    from ottla.client.tracing import producer_span  # needs an optional dependency

    return producer_span


def serialized(
    topic: str | Topic[Any, Any], value: Any, key: Any, headers: Headers
) -> tuple[str, bytes | None, bytes | None, Headers]:
    """Return the topic's name, the encoded value and key, and the headers. Raises TypeError."""
    if isinstance(topic, Topic):
        value, key = topic.serialize(value, key)
        schemas = schemas_of(topic)
        if schemas.writes_id_headers or (headers and schemas.id_headers):
            value, key, headers = schemas.move_ids_to_headers(value, key, as_headers(headers))
        return topic.name, value, key, headers
    return topic, _RAW.serialize(value), _RAW.serialize(key), headers
