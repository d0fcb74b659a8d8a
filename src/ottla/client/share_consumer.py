"""The share group consumer, which uses Kafka topics as work queues (KIP-932)."""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from threading import Thread, current_thread
from typing import Any, Generic, Self, cast

from ottla.client.configuring.arguments import checked
from ottla.client.configuring.configured_by import reading_configured_by
from ottla.client.connecting.cluster import Cluster
from ottla.client.consuming.dead_letters import open_dead_letters
from ottla.client.consuming.processing.record_processor import (
    Handler,
    RecordProcessor,
    by_key_unless_null,
)
from ottla.client.consuming.processing.stop_signals import handle_stop_signals
from ottla.client.consuming.processing_state import HANDLED_RECORDS, ProcessingState
from ottla.client.consuming.record_reader import by_name, decode
from ottla.client.consuming.shares.deliveries import (
    AcknowledgedOffsets as AcknowledgedOffsets,
)
from ottla.client.consuming.shares.deliveries import ShareDeliveries
from ottla.client.consuming.shares.last_deliveries import LastDeliveries
from ottla.client.consuming.shares.membership import ShareMembership
from ottla.client.consuming.shares.replays import ShareReplays
from ottla.client.consuming.user_code import check_synchronous
from ottla.client.core.backlog import Backlog
from ottla.client.core.consumer.record import ConsumerRecord
from ottla.client.core.consumer.settings import ConsumerSettings
from ottla.client.core.consumer.share_session import Acknowledgement
from ottla.client.core.consumer.share_settings import ShareConsumerSettings
from ottla.client.core.failure_policy import (
    RETRY_DELAYS_MS,
    ErrorClasses,
    FailurePolicy,
    OutageErrors,
)
from ottla.client.core.health import Health
from ottla.client.diagnostics.first_connection import connect
from ottla.client.diagnostics.status_port import StatusPort
from ottla.client.diagnostics.telemetry import Telemetry
from ottla.client.runtime.background import Background
from ottla.client.runtime.closing import closing
from ottla.client.topic import Key, Topic, Value
from ottla.metrics.sensors import MetricName
from ottla.protocol.ids import TopicPartition

Topics = str | Topic[Key, Value] | Sequence[str]
AcknowledgementCallback = Callable[[Sequence[AcknowledgedOffsets]], None]


class ShareConsumer(Generic[Key, Value]):
    """A consumer in a share group, where each record is locked to one member at a time.

    Use it with `async with` and `async for`. A record counts as accepted when your code asks for the next
    one, unless you call `acknowledge` first. A record that is not accepted is delivered again.

    Java: `KafkaShareConsumer` (KIP-932).

    Args:
        topics: A topic, or the names of several topics.

    Example:
        ```python
        async with ShareConsumer("scans", bootstrap_servers="localhost:9092", group_id="x-ray") as consumer:
            async for record in consumer:
                print(record.value)
        ```
    """

    @reading_configured_by(ShareConsumerSettings)
    def __init__(self, topics: Topics[Key, Value], settings: ShareConsumerSettings) -> None:
        self._settings = settings
        self._cluster = Cluster(settings.addresses, settings, kind="consumer")
        self._topics = by_name(topics)

        self._membership = ShareMembership(self._cluster, settings, list(self._topics))
        self._deliveries = ShareDeliveries(self._cluster, settings, self._membership)
        self._replays = ShareReplays(settings, settings.group_id, self._membership, self._deliveries)
        self._state = ProcessingState(self._cluster, self._topics, settings.stall_timeout_ms)

        self._telemetry = Telemetry(self._cluster, "consumer", lambda: self._membership.member_id)
        self._port = StatusPort(
            settings.application_server, lambda: self.health, lambda: [(settings.group_id, self.metrics())]
        )

        self._starting = asyncio.Lock()
        self._is_started = False
        self._thread: Thread | None = None
        """The thread that runs the event loop."""
        self._cluster.metrics.watch_total(
            "fetch.manager.records.consumed", lambda: self._deliveries.delivered_records
        )

    async def start(self) -> None:
        """Connect, and join the group.

        Raises:
            ConnectionFailed: The client couldn't connect within `socket_connection_setup_timeout_ms`.
        """
        async with self._starting:
            self._cluster.check_open()
            if not self._is_started:
                async with self._port.starting():
                    await connect(self._cluster)

                self._is_started = True
                self._thread = current_thread()
                self._loop = asyncio.get_running_loop()
                self._deliveries.start(self._state.watch_application(self._deliveries.unhandled_offsets))
                self._replays.start()
                self._telemetry.start()

    async def close(self) -> None:
        """Send the acknowledgements, and leave the group.

        The last returned record or batch is delivered again, because its processing may have failed. Call
        `acknowledge` or `commit` first if processing succeeded. Leaving `async with` calls this method.
        """
        async with self._starting:  # a concurrent call waits until the first has finished
            if not self._cluster.is_closed:
                self._state.is_closing = True
                async with closing(
                    self._deliveries.close, self._telemetry.close, self._cluster.close, self._port.close
                ):
                    await self._replays.close()

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> ConsumerRecord[Key, Value]:
        return (await self.poll(max_records=1))[0]

    @property
    def health(self) -> Health:
        """The consumer's status for health checks, including the reason if it isn't making progress."""
        health = self._state.health(self._deliveries.failure, is_started=self._is_started)
        obstacle = self._deliveries.obstacle if health else ""
        return Health("waiting", obstacle, health.waiting_records) if obstacle else health

    @property
    def assignment(self) -> list[TopicPartition]:
        """The partitions that this consumer reads. Other members of the group may read them too."""
        return self._membership.assignment

    @property
    def on_acknowledged(self) -> AcknowledgementCallback | None:
        """A function to call when a broker accepts or rejects acknowledgements, or None.

        If the function raises an error, `poll`, `process`, `commit` or `close` raises that error once.

        Java: `KafkaShareConsumer.setAcknowledgementCommitCallback`.
        """
        return self._deliveries.on_acknowledged

    @on_acknowledged.setter
    def on_acknowledged(self, callback: AcknowledgementCallback | None) -> None:
        if callback is not None:
            check_synchronous("on_acknowledged", callback)
        self._deliveries.on_acknowledged = callback

    def metrics(self) -> dict[MetricName, float]:
        """Return the current metrics, using the same names and groups as the Java client."""
        return self._cluster.metrics.values("consumer")

    async def poll(
        self, *, max_records: int = 500, timeout_ms: int | None = None
    ) -> list[ConsumerRecord[Key, Value]]:
        """Return the next records, and accept the unacknowledged records from the previous call.

        Java: `KafkaShareConsumer.poll`.

        Args:
            max_records: The maximum number of records to return.
            timeout_ms: How long to wait for the first record. Default: no limit.

        Returns:
            At least one record, or [] after the timeout.

        Raises:
            UndecodableRecord: The next record can't be decoded to its `Topic`'s types. The record is
                rejected.

        Example:
            ```python
            for record in await consumer.poll(timeout_ms=1000):
                print(record.value)
            ```
        """
        polled = await self._deliveries.poll(max_records, timeout_ms)
        if not any(self._topics.values()):
            return cast("list[ConsumerRecord[Key, Value]]", polled)

        records: list[ConsumerRecord[Key, Value]] = []
        try:
            for record in polled:
                records += await decode(self._topics, [record])  # one by one, to keep the partial results
        except BaseException as error:
            if self._deliveries.handle_decode_error(polled, len(records), error):
                raise
        return records

    def acknowledge(
        self, record: ConsumerRecord[Any, Any], kind: Acknowledgement = Acknowledgement.ACCEPT
    ) -> None:
        """Accept, release, reject or renew a record.

        The acknowledgement is sent with the next `poll`, `commit` or `close`. If you renew a record, `poll`
        returns it again, and you have more time to process it.

        Java: `KafkaShareConsumer.acknowledge`.

        Raises:
            ValueError: The record was already acknowledged, or is not from the last poll.

        Example:
            ```python
            consumer.acknowledge(record, Acknowledgement.REJECT)
            ```
        """

        async def acknowledge() -> None:
            self._deliveries.acknowledge(record, kind)

        if self._thread in (None, current_thread()):
            self._deliveries.acknowledge(record, kind)
        else:  # called from a synchronous `process` handler, which runs in another thread
            asyncio.run_coroutine_threadsafe(acknowledge(), self._loop).result()

    async def commit(self) -> None:
        """Accept the records from the last poll, and send all acknowledgements.

        Inside a `process` handler, this accepts only the record being handled, and failures caused by an
        outage or an expired lock are logged instead of raised.

        If a fetch is in progress, the commit waits for it. On a quiet topic, that takes up to
        `fetch_max_wait_ms`.

        Java: `KafkaShareConsumer.commitSync`.

        Raises:
            ApiError: A broker rejected acknowledgements. Their records may be delivered again.
        """
        self._cluster.check_open()

        if not self._state.is_active:
            self._deliveries.acknowledge_all(Acknowledgement.ACCEPT)
        elif records := HANDLED_RECORDS.get():
            self._deliveries.finish(records[:1])

        with self._state.committing():
            await self._deliveries.send_acknowledgements()
            self._deliveries.raise_pending()

    @checked
    async def process(
        self,
        handler: Handler[Key, Value],
        *,
        concurrency: int = 1,
        retry_delays_ms: Sequence[int] = RETRY_DELAYS_MS,
        outage_errors: OutageErrors = (),
        permanent_errors: ErrorClasses = (),
        handler_timeout_ms: int | None = None,
        dead_letter_topic: str | None = None,
    ) -> None:
        """Call `handler` for each record, until `stop` is called.

        A record is accepted when `handler` returns, unless `handler` has released or rejected it with
        `acknowledge`. Until then, the consumer renews the record's lock.

        Args:
            handler: A coroutine function, or a plain function, which runs in a thread.
            concurrency: How many records to handle at the same time.
            retry_delays_ms: The delay before each retry when the handler raises an exception.
            outage_errors: Exception classes to treat as outages in addition to connection errors, or a
                function that replaces the default check. Retries during an outage are unlimited, and do not
                count as attempts.
            permanent_errors: Exception classes that fail a record without a retry, unless the exception
                carries HTTP status 429, 502 or 503.
            handler_timeout_ms: A call that times out is cancelled, and counts as a failed attempt. Default:
                five minutes.
            dead_letter_topic: Receives the records that fail after all retries. The original records are then
                rejected. It also saves records whose deliveries were used up by restarts, so it is required
                unless the group has the brokers' dead-letter queue.

        Raises:
            ValueError: There is no `dead_letter_topic`, and the group has no dead-letter queue.
            Exception: A failed record's last error, if there is no `dead_letter_topic`. The record is
                released.

        Example:
            ```python
            with consumer.stop_on_signals():
                await consumer.process(examine, concurrency=4, dead_letter_topic="scans.failed")
            ```
        """
        policy = FailurePolicy(retry_delays_ms, outage_errors, permanent_errors)
        with self._state.active(concurrency, handler_timeout_ms or ConsumerSettings.max_poll_interval_ms):
            async with open_dead_letters(
                dead_letter_topic, self._settings, self._replays.reader
            ) as dead_letters:
                self._replays.use_topic(dead_letter_topic)
                self._deliveries.acknowledge_all(Acknowledgement.ACCEPT)

                processor = RecordProcessor(
                    self._deliveries,
                    self._state,
                    handler,
                    backlog=Backlog(concurrency, concurrency + self._settings.max_poll_records),
                    ordering_key=by_key_unless_null,
                    policy=policy,
                    dead_letters=dead_letters,
                    replays=self._replays,
                )

                acknowledging = Background(self._deliveries.fail)
                acknowledging.start(self._deliveries.acknowledge_periodically(processor.pending_records))
                saving = dead_letters and LastDeliveries(self._deliveries, dead_letters, self._replays)
                try:
                    async with saving or nullcontext():
                        await processor.run()
                except Exception:
                    self._deliveries.acknowledge_all(Acknowledgement.RELEASE)
                    raise
                finally:
                    # Releasing a replayed record would end its replay request. Put the record back instead,
                    # so that the next member receives it after this member stops.
                    pending = filter(self._deliveries.owns, processor.pending_records())
                    self._deliveries.requeue([record for record in pending if record.is_replay])
                    self._deliveries.acknowledge_all(Acknowledgement.RELEASE)
                    await acknowledging.stop()

    def stop(self) -> None:
        """Stop `process` gracefully, after the running handlers finish.

        Records that are waiting for a retry, or for an outage to end, will be read again later.
        """
        self._state.stopped.set()

    def stop_on_signals(self) -> AbstractContextManager[None]:
        """Return a context manager in which SIGINT and SIGTERM call `stop`, as for `Consumer`."""
        return handle_stop_signals(self.stop, asyncio.get_running_loop())
