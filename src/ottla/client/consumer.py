"""The consumer: reads records from topics."""

import asyncio
import re
from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Generic, Self

from ottla.client.configuring.arguments import check_offsets, check_ranges, checked
from ottla.client.configuring.configured_by import reading_configured_by
from ottla.client.connecting.cluster import Cluster
from ottla.client.consuming.assigned_partitions import AssignedPartitions
from ottla.client.consuming.dead_letters import DeadLetters, open_dead_letters
from ottla.client.consuming.fetch_sender import FetchSender
from ottla.client.consuming.membership import Membership
from ottla.client.consuming.offset_renewal import ManualCommitRenewal
from ottla.client.consuming.open_transactions import OpenTransactions
from ottla.client.consuming.processing.earlier_letters import EarlierLetters
from ottla.client.consuming.processing.group_replays import GroupReplays
from ottla.client.consuming.processing.record_processor import (
    BatchHandler,
    Handler,
    RecordProcessor,
    by_key,
    by_key_unless_null,
    by_partition,
)
from ottla.client.consuming.processing.stop_signals import handle_stop_signals
from ottla.client.consuming.processing.stored_offsets import OffsetLoader, load_positions
from ottla.client.consuming.processing.transactional_processor import TransactionalProcessor
from ottla.client.consuming.processing_state import HANDLED_RECORDS, ProcessingState
from ottla.client.consuming.rebalance_listener import RebalanceListener
from ottla.client.consuming.record_reader import RecordReader, by_name
from ottla.client.consuming.subscription import Subscription
from ottla.client.consuming.user_code import Exit, unwrap_exits
from ottla.client.core.admin.committed_offsets import CommittedOffset, fetch_offsets
from ottla.client.core.backlog import Backlog
from ottla.client.core.consumer.fetcher import Fetcher
from ottla.client.core.consumer.record import ConsumerRecord
from ottla.client.core.consumer.settings import ConsumerSettings
from ottla.client.core.dead_letter import reader_name
from ottla.client.core.failure_policy import (
    RETRY_DELAYS_MS,
    ErrorClasses,
    FailurePolicy,
    OutageErrors,
    resolve_retry_delays,
)
from ottla.client.core.health import Health
from ottla.client.core.producer.transactions import ConsumerGroupMetadata
from ottla.client.core.restored_cluster import ClusterRestored
from ottla.client.diagnostics.first_connection import connect
from ottla.client.diagnostics.status_port import StatusPort
from ottla.client.diagnostics.telemetry import Telemetry
from ottla.client.producer import Producer
from ottla.client.producing.enqueued_writes import writes_of_handler
from ottla.client.runtime.background import Background
from ottla.client.runtime.closing import closing
from ottla.client.topic import Key, ReadableTopic, Topic, Value
from ottla.metrics.sensors import MetricName
from ottla.protocol.ids import TopicPartition

if TYPE_CHECKING:
    Topics = str | Topic[Key, Value] | Sequence[str | ReadableTopic[Key, Value]] | re.Pattern[str]
else:  # the constructor checks its argument against this annotation, which must therefore name real classes
    Topics = str | Topic[Key, Value] | Sequence[str | Topic[Key, Value]] | re.Pattern[str]
_PENDING_RECORDS_MAX = 50_000


class Consumer(AssignedPartitions, Generic[Key, Value]):
    """Reads records from topics. Use it with `async with` and `async for`.

    With a `group_id`, the consumers in the group share the partitions. Without a group, this consumer reads
    all partitions. A record counts as handled when you ask for the next record, or call `commit`. Only
    handled records are committed.

    Java: `KafkaConsumer`.

    Args:
        topics: A topic, several topics, or a pattern that matches topic names.

    Example:
        ```python
        async with Consumer("pulse", bootstrap_servers="localhost:9092", group_id="ward") as consumer:
            async for record in consumer:
                print(record.key, record.value)
        ```
    """

    @reading_configured_by(ConsumerSettings)
    def __init__(self, topics: Topics[Key, Value], settings: ConsumerSettings) -> None:
        self._settings = settings
        self._cluster = Cluster(settings.addresses, settings, kind="consumer")
        self._listener = RebalanceListener()
        self._stored_offsets: OffsetLoader | None = None
        self._earlier_letters: EarlierLetters | None = None
        self._uses_transactions = False

        self._topics = {} if isinstance(topics, re.Pattern) else by_name(topics)
        self._fetcher = Fetcher(settings, self._cluster.view)
        self._background = Background(self._on_error)
        self._fetch_sender = FetchSender(self._cluster, settings, self._fetcher, self._background)
        self._stream = self._fetch_sender.stream
        self._cluster.on_refused_credentials = self._stream.raise_unless_pending
        self._reader = RecordReader[Key, Value](self._stream, self._topics)
        names = topics if isinstance(topics, re.Pattern) else self._topics
        self._subscription = Subscription(names, self._cluster, settings, self._fetcher, self._fetch_sender)

        self._membership: Membership | None = None
        self._open_transactions = OpenTransactions(self._cluster, self._fetcher, settings.stall_timeout_ms)
        self._telemetry = Telemetry(self._cluster, "consumer", self._member_id)
        self._port = StatusPort(
            settings.application_server, lambda: self.health, lambda: [(settings.group_id, self.metrics())]
        )

        self._starting = asyncio.Lock()
        self._is_started = False
        self._state = ProcessingState(self._cluster, self._topics, settings.stall_timeout_ms)

        self._cluster.metrics.watch_total(
            "fetch.manager.records.consumed", lambda: self._stream.loaded_records
        )
        self._cluster.metrics.watch_gauge(
            "fetch.manager.records.lag.max",
            lambda: max((self.current_lag(partition) or 0 for partition in self.assignment), default=0),
        )

    async def start(self, *, wait: bool = True) -> None:
        """Connect, and start reading.

        Args:
            wait: If False, return immediately and connect in the background, for as long as it takes.

        Raises:
            ConnectionFailed: The client couldn't connect within `socket_connection_setup_timeout_ms`.
        """
        async with self._starting:
            self._cluster.check_open()
            if not self._is_started:
                await self._start(wait=wait)

    async def _start(self, *, wait: bool) -> None:
        async with self._port.starting():
            if wait:
                await connect(self._cluster)

        self._is_started = True
        self._stream.start()

        if self._settings.group_id is not None:
            self._membership = self._subscription.membership = Membership(
                self._cluster,
                self._settings,
                self._fetch_sender,
                self._listener,
                self._state,
                joins=bool(self._subscription),
            )
            self._background.start(self._membership.run())
            if not self._settings.enable_auto_commit:
                renewal = ManualCommitRenewal(self._cluster, self._membership, self._fetch_sender)
                self._background.start(renewal.run())

        self._background.start(self._subscription.run())
        self._background.start(self._fetch_sender.run())
        self._background.start(self._state.watch_application(self._unhandled_offsets))
        self._background.start(self._open_transactions.watch())
        self._telemetry.start()
        if wait:
            await self._subscription.resolve_start_offsets()

    async def close(self, *, leave: bool = True) -> None:
        """Stop consuming, and leave the group.

        The last returned record or batch does not count as handled, because its processing may have
        failed. Call `commit` first if processing succeeded. Leaving an `async with` block calls this method.

        Args:
            leave: If False, just disconnect. The group waits for the consumer until its session times out.
        """
        self._stream.check_not_in_listener()
        async with self._starting:  # a concurrent call waits until the first has finished
            if not self._cluster.is_closed:
                await self._close(leave=leave)

    async def _close(self, *, leave: bool) -> None:
        self._state.is_closing = True
        self._stream.fail(RuntimeError("The consumer is closed. Create another one."))
        self._reader.close()

        async with closing(self._telemetry.close, self._cluster.close, self._port.close) as stack:
            stack.callback(lambda: self._fetch_sender.remove(self.assignment))
            await self._background.stop()
            self._stream.rewind_to(self._stream.queue.handled())  # in case a listener calls `commit`
            with suppress(ClusterRestored):  # the sessions and the membership belonged to the lost cluster
                await self._fetch_sender.close()
                if self._membership is not None and leave:
                    with unwrap_exits():
                        await self._membership.leave()

    async def __aenter__(self) -> Self:
        try:
            await self.start()
        except asyncio.CancelledError:  # the background tasks may already be running
            await self.close()
            raise
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    def __aiter__(self) -> AsyncIterator[ConsumerRecord[Key, Value]]:
        return aiter(self._reader)

    @property
    def rebalance_listener(self) -> RebalanceListener:
        """The listener that is called when the assignment changes. Set it before `start`."""
        return self._listener

    @rebalance_listener.setter
    def rebalance_listener(self, listener: RebalanceListener) -> None:
        if self._is_started:
            raise RuntimeError(
                "Set rebalance_listener before starting the consumer or entering its `with` block."
            )
        self._listener = listener

    @property
    def cluster_id(self) -> str:
        """The cluster id, or "" before the first connection. Restoring a cluster gives it a new id."""
        return self._cluster.view.cluster_id or ""

    @property
    def stored_offsets(self) -> OffsetLoader | None:
        """A function that reads offsets from your own database, or None. Set it before `start`.

        The function takes newly assigned partitions, and returns the offset of the next record to read for
        each partition that it knows. The other partitions start at `auto_offset_reset`. A plain function runs
        in a thread. When this property is set, `process` handles each partition's records strictly in order.

        Store `cluster_id` with each offset, and return the pair `(offset, cluster_id)`. An offset with a
        different id raises `ClusterRestored`. If the cluster was restored from a backup, an offset without an
        id also raises that error.

        If the function raises a connection error, the consumer calls it again. Any other error stops the
        consumer. With `auto_offset_reset="latest"`, a partition without a stored offset starts at the group's
        offset.

        If you recreate a topic, delete its stored offsets. The consumer raises `OffsetOutOfRange` if it sees
        the topic change, or if a stored offset is beyond the end of its partition. It can't tell if the new
        partition has already grown past that offset, and then skips the first records.

        With a `group_id` and a `dead_letter_topic`, the consumer reads that topic after each assignment, so
        that it doesn't handle a dead letter's record again unless you replay it.
        """
        return self._stored_offsets

    @stored_offsets.setter
    def stored_offsets(self, load: OffsetLoader) -> None:
        if self._is_started:
            raise RuntimeError(
                "Set stored_offsets before starting the consumer or entering its `with` block."
            )
        if not callable(load):
            raise TypeError("stored_offsets must be a function that takes partitions and returns offsets.")
        self._stored_offsets = load
        self._earlier_letters = EarlierLetters()
        self._stream.queue.notes_gaps = True
        self._fetch_sender.load_positions = partial(
            load_positions, load, self._cluster, self._state, self._earlier_letters
        )

    @property
    def health(self) -> Health:
        """The consumer's status for health checks, including the reason if it isn't making progress."""
        health = self._state.health(self._stream.failure, is_started=self._is_started)
        if not health:
            return health

        if obstacle := self._subscription.obstacle:
            return Health("waiting", obstacle, health.waiting_records)
        return replace(self._open_transactions.health, waiting_records=health.waiting_records)

    def metrics(self) -> dict[MetricName, float]:
        """Return the current metrics, using the same names and groups as the Java client."""
        return self._cluster.metrics.values("consumer")

    async def poll(
        self, *, max_records: int | None = None, timeout_ms: int | None = None
    ) -> list[ConsumerRecord[Key, Value]]:
        """Return the next records, and mark the previous call's records as handled.

        Java: `KafkaConsumer.poll`.

        Args:
            max_records: The maximum number of records to return. Default: the `max_poll_records` setting.
            timeout_ms: How long to wait for the first record. Default: no limit.

        Returns:
            At least one record, or [] after the timeout.

        Raises:
            UndecodableRecord: The next record can't be decoded to its `Topic`'s types. Poll again to skip it.

        Example:
            ```python
            for record in await consumer.poll(timeout_ms=1000):
                print(record.value)
            ```
        """
        if max_records is None:
            max_records = self._settings.max_poll_records

        check_ranges(max_records=max_records, timeout_ms=timeout_ms)
        return await self._reader.poll(max_records, None if timeout_ms is None else timeout_ms / 1000)

    # --- services --------------------------------------------------------------------------------

    @checked
    async def process(
        self,
        handler: Handler[Key, Value] | BatchHandler[Key, Value],
        *,
        concurrency: int = 1,
        batch_size: int | None = None,
        batch_wait_ms: int = 1_000,
        retry_delays_ms: Sequence[int] = RETRY_DELAYS_MS,
        outage_errors: OutageErrors = (),
        permanent_errors: ErrorClasses = (),
        handler_timeout_ms: int | None = None,
        dead_letter_topic: str | None = None,
        accepts_replays: bool = False,
    ) -> None:
        """Call `handler` for each record or batch, until `stop` is called.

        If the handler calls `sys.exit()`, processing stops without a retry, and SystemExit is raised here.

        While a record waits for a retry, it blocks only later records with the same key. With
        `stored_offsets`, it blocks its whole partition. The consumer stays in its group, however long the
        delays are.

        Args:
            handler: A coroutine function, or a plain function, which runs in a thread.
            concurrency: How many calls run at once. Records with the same key keep their order.
            batch_size: Pass `handler` lists of up to this many records. If a call fails, each of its records
                is retried in a single-record list. Only single-record calls count as attempts. A replayed
                record also arrives alone.
            batch_wait_ms: How long to wait for a batch to fill, counting from its first record.
            retry_delays_ms: The delay before each retry when the handler raises an exception.
            outage_errors: Exception classes to treat as outages in addition to connection errors, or a
                function that replaces the default check. Retries during an outage are unlimited, and do not
                count as attempts.
            permanent_errors: Exception classes that fail a record without a retry, unless the exception
                carries HTTP status 429, 502 or 503.
            handler_timeout_ms: A call that times out is cancelled, and counts as a failed attempt. Default:
                `max_poll_interval_ms`.
            dead_letter_topic: Receives the records that fail after all retries. If an operator replays such a
                record, `handler` receives it again, with `is_replay` set.
            accepts_replays: Only needed with `stored_offsets`. Confirms that `handler` does not store the
                offset of a record that has `is_replay` set. Storing that offset would move the stored
                position back.

        Raises:
            Exception: A failed record's last error, if there is no `dead_letter_topic`. The group will read
                the record again.

        Example:
            ```python
            with consumer.stop_on_signals():
                await consumer.process(admit, concurrency=20, dead_letter_topic="admissions.failed")
            ```
        """
        policy = FailurePolicy(retry_delays_ms, outage_errors, permanent_errors)
        ordering_key = by_key if concurrency == 1 else by_key_unless_null
        if self._stored_offsets is not None:
            ordering_key = by_partition  # a stored offset implies that all earlier records are handled
        elif self._membership is not None and not self._membership.commits_automatically:
            raise ValueError(
                "With enable_auto_commit=False, `process` would never commit. Remove this setting: only "
                "handled records are committed. To keep the offsets in your database, set `stored_offsets`."
            )

        refuses_replays = self._stored_offsets is not None and not accepts_replays
        timeout_ms = handler_timeout_ms or self._settings.max_poll_interval_ms

        with self._state.active(concurrency, timeout_ms), self._stream.processing():
            async with open_dead_letters(
                dead_letter_topic, self._settings, self._reader_name
            ) as dead_letters:
                await RecordProcessor(
                    self._stream,
                    self._state,
                    handler,
                    backlog=Backlog(concurrency, _PENDING_RECORDS_MAX, batch_size, batch_wait_ms),
                    ordering_key=ordering_key,
                    policy=policy,
                    dead_letters=dead_letters,
                    replays=GroupReplays(self, dead_letters, are_refused=refuses_replays),
                    earlier_letters=self._earlier_letters,
                ).run()

    @checked
    async def process_in_transactions(
        self,
        handler: Handler[Key, Value],
        producer: Producer,
        *,
        max_records: int = 500,
        retry_delays_ms: Sequence[int] | None = None,
        outage_errors: OutageErrors = (),
        permanent_errors: ErrorClasses = (),
        handler_timeout_ms: int | None = None,
        dead_letter_topic: str | None = None,
    ) -> None:
        """Call `handler` for each record, with exactly-once semantics, until `stop` is called.

        One transaction commits the consumed offsets and the records that `handler` writes with `producer`.
        Once you call this method, the consumer reads only committed records, regardless of its
        `isolation_level`.

        Args:
            handler: A coroutine function, or a plain function, which runs in a thread.
            producer: A started producer with a `transactional_id`. Only `handler` may write with it.
            max_records: The maximum number of records per transaction. A transaction also stops taking
                records after 100 ms.
            retry_delays_ms: The delay before each retry of a failed record. The record's partition is blocked
                in the meantime. Required with `dead_letter_topic`: use `[]` for pure computation, or
                `[100, 1000, 10000]` if the handler calls other systems. Without a dead-letter topic, the
                default is `[100, 1000, 10000]`.
            outage_errors: Exception classes to treat as outages in addition to connection errors, or a
                function that replaces the default check. Retries during an outage are unlimited, and do not
                count as attempts.
            permanent_errors: Exception classes that fail a record without a retry, unless the exception
                carries HTTP status 429, 502 or 503.
            handler_timeout_ms: A call that times out is cancelled, and counts as a failed attempt. Default:
                `max_poll_interval_ms`.
            dead_letter_topic: Receives the records that fail after all retries. They are written in a
                transaction.

        Raises:
            ValueError: The producer has no `transactional_id`, the consumer has no `group_id`, or
                `dead_letter_topic` is set without `retry_delays_ms`.
            Exception: A failed record's last error, if there is no `dead_letter_topic`. The group will read
                the record again.

        Example:
            ```python
            async def bill(record):
                await producer.enqueue("bills", record.value, key=record.key)


            await consumer.process_in_transactions(bill, producer)
            ```
        """
        delays_ms = resolve_retry_delays(retry_delays_ms, can_skip_records=dead_letter_topic is not None)
        policy = FailurePolicy(delays_ms, outage_errors, permanent_errors)
        if not producer.has_transactions:
            raise ValueError("The producer requires the transactional_id setting.")

        membership = self._require_membership()
        self._uses_transactions = True
        membership.commits_in_transactions = True
        membership.commits_automatically = False  # only the transactions commit offsets
        self._fetcher.read_only_committed()
        # The queued records may belong to aborted transactions.
        self._stream.rewind_to(self._stream.queue.returned())

        letters = (
            None if dead_letter_topic is None else DeadLetters(dead_letter_topic, producer, self._reader_name)
        )
        timeout_ms = handler_timeout_ms or self._settings.max_poll_interval_ms
        with self._state.active(1, timeout_ms), self._stream.processing():
            await TransactionalProcessor(
                self._stream,
                self._state,
                handler,
                membership=membership,
                producer=producer,
                max_records=max_records,
                policy=policy,
                dead_letters=letters,
                replays=GroupReplays(self, letters),
            ).run()

    @property
    def _reader_name(self) -> str | None:
        return self._settings.group_id and reader_name("group", self._settings.group_id)

    def stop(self) -> None:
        """Stop `process` or `process_in_transactions` gracefully, after the running handlers finish.

        Records that are waiting for a retry, or for an outage to end, will be read again later.
        """
        self._state.stopped.set()

    def stop_on_signals(self) -> AbstractContextManager[None]:
        """Return a context manager in which SIGINT and SIGTERM call `stop`. A second signal forces exit.

        Use it if the consumer is the process's main job. Do not use it inside a web server, which handles
        these signals itself. It has no effect outside the main thread.
        """
        return handle_stop_signals(self.stop, asyncio.get_running_loop())

    # --- committed offsets -----------------------------------------------------------------------

    @checked
    async def commit(self, offsets: Mapping[TopicPartition, int] | None = None) -> None:
        """Commit offsets for the group.

        Inside a `process` handler, failures caused by an outage or a rebalance are logged instead of raised.

        Java: `KafkaConsumer.commitSync`.

        Args:
            offsets: The offset of the next record to read, by partition. Default: the current positions, so
                that all returned records count as handled. Inside a `process` handler, the default covers the
                records that are already handled, and the records passed to the current handler call.

        Raises:
            ApiError: The group rejected the offsets, for example after a rebalance.
            CallTimedOut: The coordinator did not respond within `default_api_timeout_ms`.

        Example:
            ```python
            await consumer.commit()
            ```
        """
        self._cluster.check_open()

        positions = self._stream.queue.returned()
        if self._state.is_active:
            records = HANDLED_RECORDS.get()
            if records and self._uses_transactions:  # neither retries nor dead letters would help
                raise Exit(
                    RuntimeError("Remove `commit` from the handler: the transaction commits the offsets.")
                )
            if (writes := writes_of_handler()) is not None:
                await writes.wait()
            positions = self._stream.queue.handled(including=records)
            if records and records[0].is_replay:
                offsets = None  # committing a replayed dead letter's offset would rewind the group

        if offsets is not None:
            check_offsets(offsets)
            positions = {partition: CommittedOffset(offset) for partition, offset in offsets.items()}

        membership = self._require_membership()
        self._stream.queue.mark_handled(positions)  # otherwise the next auto-commit would undo this one
        with self._state.committing():
            await membership.commit(positions)

    @checked
    async def committed(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
        """Return the group's committed offsets. Partitions without a committed offset are omitted.

        Java: `KafkaConsumer.committed`.
        """
        group_id = self._settings.group_id
        if group_id is None:
            raise ValueError("Only consumers with a group_id have committed offsets.")

        offsets = await self._cluster.call(fetch_offsets(group_id, list(partitions)))
        return {partition: committed.offset for partition, committed in offsets.items()}

    @property
    def group_metadata(self) -> ConsumerGroupMetadata:
        """This consumer's identity in its group. Pass it to `Producer.send_offsets`.

        Once you use this property, your transactions are responsible for keeping the offsets of idle
        partitions from expiring.

        Java: `KafkaConsumer.groupMetadata`.
        """
        membership = self._require_membership()
        membership.commits_in_transactions = True
        return membership.identity

    def _require_membership(self) -> Membership:
        if self._membership is None:
            raise ValueError("Only started consumers with a group_id can commit offsets.")
        return self._membership

    # --- background ------------------------------------------------------------------------------

    def _unhandled_offsets(self) -> dict[TopicPartition, int]:
        """Return the first unhandled offset of each partition that is waiting on the application."""
        return {
            partition: position.offset
            for partition, position in self._stream.queue.handled().items()
            if position.offset < (self._fetcher.end_offset(partition) or 0)
            and not self._fetcher.is_paused(partition)
        }

    def _member_id(self) -> str | None:
        return None if self._membership is None else self._membership.identity.member_id

    def _on_error(self, error: Exception) -> None:
        self._stream.fail(error)


def group_id_of(consumer: Consumer[Key, Value]) -> str:
    """Return the consumer's group id. Unlike `group_metadata`, this doesn't stop offset renewal."""
    return consumer._require_membership().identity.group_id  # noqa: SLF001  # a method would be public


async def commit_with_metadata(
    consumer: Consumer[Key, Value], offsets: Mapping[TopicPartition, CommittedOffset]
) -> None:
    """Commit offsets with metadata strings. Use it only for consumers without `enable_auto_commit`."""
    await consumer._require_membership().commit(dict(offsets))  # noqa: SLF001  # a method would be public
