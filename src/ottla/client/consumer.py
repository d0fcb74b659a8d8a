"""The consumer: reads records from topics."""

import asyncio
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, contextmanager
from dataclasses import fields
from typing import Any, Generic, Self, cast

from ottla.client.background import Background
from ottla.client.cluster import Cluster
from ottla.client.configured_by import reading_configured_by
from ottla.client.connecting import connect
from ottla.client.consuming.dead_letters import PRODUCER_SETTINGS, DeadLetters
from ottla.client.consuming.fetch_sender import FetchSender
from ottla.client.consuming.membership import Membership, RebalanceListener
from ottla.client.consuming.record_processor import Handler, RecordProcessor
from ottla.client.consuming.record_stream import Positions, RawStream, RecordStream
from ottla.client.consuming.stop_signals import stopped_by_signals
from ottla.client.consuming.subscription import Subscription
from ottla.client.consuming.transactional_processor import TransactionalProcessor
from ottla.client.core.admin.committed_offsets import CommittedOffset, fetch_offsets
from ottla.client.core.consumer.fetcher import Fetcher
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.core.consumer.settings import EARLIEST, LATEST, ConsumerSettings
from ottla.client.core.producer.transactions import ConsumerGroupMetadata
from ottla.client.offsets import find_offsets
from ottla.client.producer import Producer
from ottla.client.telemetry import Telemetry
from ottla.client.topic import Key, RecordDeserializer, Topic, Value
from ottla.net.client_settings import ClientSettings
from ottla.protocol.ids import TopicPartition

Topics = str | Topic[Key, Value] | Sequence[str | Topic[Key, Value]] | re.Pattern[str]


class Consumer(Generic[Key, Value]):
    """Reads records from topics. Use it with `async with` and `async for`.

    `topics` is a topic, several topics, or a pattern of names. With a `group_id`, the consumers of the group
    share the partitions. Without one, this consumer reads all of them.
    """

    @reading_configured_by(ConsumerSettings)
    def __init__(self, topics: Topics[Key, Value], settings: ConsumerSettings) -> None:
        self._settings = settings
        self.cluster = Cluster(settings.addresses, settings)
        self.rebalance_listener = RebalanceListener()
        """Its methods are called when the group assigns partitions. Replace it before `start`."""
        typed = _by_name(topics)
        self._fetcher = Fetcher(settings, self.cluster.view)
        self._background = Background(self._on_error)
        self._fetch_sender = FetchSender(self.cluster, settings, self._fetcher, self._background)
        deserialize = _deserializer(typed) if any(typed.values()) else None
        self._stream = RecordStream[Key, Value](
            self._fetcher, deserialize, self._fetch_sender.wake, self.cluster.metrics
        )
        self._fetch_sender.stream = self._stream
        names = topics if isinstance(topics, re.Pattern) else typed
        self._subscription = Subscription(names, self.cluster, settings, self._fetcher, self._fetch_sender)
        self._membership: Membership | None = None
        self._telemetry = Telemetry(self.cluster, "consumer", self._member_id)
        self._starting, self._is_started = asyncio.Lock(), False
        self._stopped = asyncio.Event()
        self._reader: asyncio.Task[Any] | None = None
        """The task that has last asked for records."""

    async def start(self, *, wait: bool = True) -> None:
        """Connect, and start reading.

        Raises ApiError with the reason if there is no connection within `socket_connection_setup_timeout_ms`.
        With `wait=False`, return immediately and connect in the background, for as long as it takes.
        """
        async with self._starting:
            if not self._is_started:
                await self._start(wait=wait)

    async def _start(self, *, wait: bool) -> None:
        if wait:
            await connect(self.cluster)
        self._is_started, self._stream.failure = True, None
        if self._settings.group_id is not None:
            self._membership = self._subscription.membership = Membership(
                self.cluster,
                self._settings,
                self._fetch_sender,
                self._stream,
                self.rebalance_listener,
                joins=bool(self._subscription),
            )
            self._background.start(self._membership.run())
        self._background.start(self._subscription.run())
        self._background.start(self._fetch_sender.run())
        self._telemetry.start()

    async def close(self, *, leave: bool = True) -> None:
        """Stop, and leave the group.

        The last record or list that the application got does not count as processed, because its processing
        may have failed. Call `commit` first if it has succeeded.

        With `leave=False`, the consumer just disconnects. The group waits for it until its session times out.
        """
        if not leave:
            self._membership = None
        await self._close(self._stream.processed())

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, error_type: type[BaseException] | None, *error: object) -> None:
        """Close. The last records count as processed if the code that got them has ended without an error."""
        reader = self._reader
        has_succeeded = error_type is None and (
            reader is None
            or reader is asyncio.current_task()
            or (reader.done() and not reader.cancelled() and reader.exception() is None)
        )
        await self._close(self._stream.returned() if has_succeeded else self._stream.processed())

    def __aiter__(self) -> AsyncIterator[ConsumerRecord[Key, Value]]:
        self._reader = asyncio.current_task()
        return self._stream

    @property
    def is_connected(self) -> bool:
        """Whether a broker is connected, for health checks. If not, the consumer tries again and again."""
        return self.cluster.is_connected

    async def poll(
        self, max_records: int | None = None, timeout_ms: int | None = None
    ) -> list[ConsumerRecord[Key, Value]]:
        """Return the next records. Waits until there is one, or returns [] after `timeout_ms`.

        Returns up to `max_records`. Default: the setting `max_poll_records`.
        """
        if max_records is None:
            max_records = self._settings.max_poll_records
        self._reader = asyncio.current_task()
        return await self._stream.poll(max_records, None if timeout_ms is None else timeout_ms / 1000)

    async def batches(
        self, max_records: int = 500, max_wait_ms: int = 1_000
    ) -> AsyncIterator[list[ConsumerRecord[Key, Value]]]:
        """Iterate over lists of records. A list is complete after `max_wait_ms`, even if it is short."""
        while True:
            self._reader = asyncio.current_task()
            yield await self._stream.poll(max_records, None, max_wait_ms / 1000)

    async def process(
        self,
        handler: Handler[Key, Value],
        *,
        concurrency: int = 1,
        retry_delays_ms: Sequence[int] = (100, 1_000, 10_000),
        dead_letter_topic: str | None = None,
    ) -> None:
        """Call `handler` for each record, until `stop` is called or the process gets SIGINT or SIGTERM.

        `handler` is a coroutine function, or a plain function, which runs in a thread. Up to `concurrency`
        records are handled at the same time, but those with the same key one after the other. A record that
        still fails after all retries is written to `dead_letter_topic`. Without one, its error is raised, and
        the group reads it again later. While a schema registry is away, the records that need it wait.
        """
        async with AsyncExitStack() as stack:
            stream, deserialize = stack.enter_context(self._undecoded_until_stopped())
            letters = None
            if dead_letter_topic is not None:
                names = {each.name for each in fields(ClientSettings)}
                shared = {name: value for name, value in vars(self._settings).items() if name in names}
                shared |= PRODUCER_SETTINGS
                letters = DeadLetters(dead_letter_topic, await stack.enter_async_context(Producer(**shared)))
            await RecordProcessor(
                stream,
                deserialize,
                handler,
                concurrency,
                retry_delays_ms,
                letters,
                self._stopped,
            ).run()

    async def process_in_transactions(
        self,
        handler: Callable[[ConsumerRecord[Key, Value]], Awaitable[None]],
        producer: Producer,
        *,
        max_records: int = 500,
        retry_delays_ms: Sequence[int] = (100, 1_000, 10_000),
        dead_letter_topic: str | None = None,
    ) -> None:
        """Call `handler` for each record, until `stop` is called or the process gets SIGINT or SIGTERM.

        What `handler` writes with `producer` becomes visible together with the offsets of the records, so
        that each record is processed exactly once. `producer` needs a `transactional_id`, and the consumer a
        `group_id`. A record that still fails after all retries is written to `dead_letter_topic`, as part of
        a transaction too. Without one, its error is raised, and the group reads it again later. A transaction
        has up to `max_records`, and takes no more of them after 100 ms. From this call on, the consumer
        reads only committed records, whatever its `isolation_level` is.
        """
        if not producer.has_transactions:
            raise ValueError("The producer needs the setting transactional_id.")
        membership = self._member()
        membership.commits_automatically = False  # offsets are committed by the transactions alone
        self._fetcher.read_only_committed()
        with self._undecoded_until_stopped() as (stream, deserialize):
            await TransactionalProcessor(
                stream,
                deserialize,
                lambda: membership.identity,
                producer,
                handler,
                max_records,
                retry_delays_ms,
                None if dead_letter_topic is None else DeadLetters(dead_letter_topic, producer),
                self._stopped,
            ).run()

    @contextmanager
    def _undecoded_until_stopped(self) -> Iterator[tuple[RawStream, RecordDeserializer[Key, Value]]]:
        """Let signals call `stop`, and read records as bytes. Yields them, and the function to decode one."""
        stream = cast(RawStream, self._stream)
        deserialize = self._stream.deserialize
        self._stream.decode_with(None)
        try:
            with stopped_by_signals(self.stop, asyncio.get_running_loop()):
                yield stream, deserialize or _unchanged
        finally:
            self._stream.decode_with(deserialize)

    def stop(self) -> None:
        """End `process` or `process_in_transactions` when the current records are done."""
        self._stopped.set()

    # --- positions -------------------------------------------------------------------------------

    @property
    def assignment(self) -> list[TopicPartition]:
        """The partitions that this consumer reads."""
        return self._fetcher.partitions

    def assign(self, partitions: Iterable[TopicPartition]) -> None:
        """Read these partitions, without joining a group. Create the consumer with `topics=()` for this.

        With a `group_id`, the consumer starts at the offsets of that group, and commits to it.
        """
        if self._subscription:
            raise ValueError("This consumer has topics, so its partitions are assigned automatically.")
        wanted = set(partitions)
        gone = set(self._fetcher.partitions) - wanted
        self._fetch_sender.remove(gone)
        for partition in gone:
            self._stream.set_position(partition, None)
        self._fetch_sender.add_at_committed(wanted - set(self._fetcher.partitions))
        self._fetch_sender.metadata_is_stale.set()

    def seek(self, partition: TopicPartition, offset: int) -> None:
        """Continue with the record at `offset`. Raises ValueError if `partition` is not assigned."""
        self._check_assigned(partition)
        self._fetcher.seek(partition, offset)
        self._stream.set_position(partition, CommittedOffset(offset))
        self._fetch_sender.wake()

    def seek_to_time(self, partition: TopicPartition, timestamp_ms: int) -> None:
        """Continue with the first record that has this timestamp or a later one.

        Raises ValueError if `partition` is not assigned.
        """
        self._check_assigned(partition)
        self._fetcher.seek_to_time(partition, timestamp_ms)
        self._stream.set_position(partition, None)
        self._fetch_sender.wake()

    def _check_assigned(self, partition: TopicPartition) -> None:
        if partition not in self._fetcher.partitions:
            raise ValueError(f"This consumer does not read {partition}.")

    def seek_to_beginning(self, partition: TopicPartition) -> None:
        """Continue with the first record. Raises ValueError if `partition` is not assigned."""
        self.seek_to_time(partition, EARLIEST)

    def seek_to_end(self, partition: TopicPartition) -> None:
        """Continue with the next new record. Raises ValueError if `partition` is not assigned."""
        self.seek_to_time(partition, LATEST)

    def position(self, partition: TopicPartition) -> int | None:
        """Return the offset of the next record to read, or None if it is not known yet."""
        known = self._stream.returned().get(partition)
        return self._fetcher.next_offset(partition) if known is None else known.offset

    def pause(self, partitions: Iterable[TopicPartition]) -> None:
        """Return no more records of these partitions until `resume`. The consumer keeps them.

        Raises ValueError if one is not assigned.
        """
        for partition in partitions:
            self._check_assigned(partition)
            self._fetcher.pause(partition, is_paused=True)
            self._stream.drop_unread(partition)

    def resume(self, partitions: Iterable[TopicPartition]) -> None:
        """Continue with partitions that were paused. Raises ValueError if one is not assigned."""
        for partition in partitions:
            self._check_assigned(partition)
            self._fetcher.pause(partition, is_paused=False)
        self._fetch_sender.wake()

    def paused(self) -> set[TopicPartition]:
        """Return the partitions that are paused."""
        return {partition for partition in self.assignment if self._fetcher.is_paused(partition)}

    def current_lag(self, partition: TopicPartition) -> int | None:
        """Return how many offsets this consumer is behind the end of `partition`, or None if unknown."""
        end, position = self._fetcher.end_offset(partition), self.position(partition)
        return None if end is None or position is None else max(0, end - position)

    async def beginning_offsets(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
        """Return the offset of the first record of each partition. Raises ApiError, CallTimedOut."""
        return await self._find_offsets(dict.fromkeys(partitions, EARLIEST))

    async def end_offsets(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
        """Return the offset of the next new record of each partition. Raises ApiError, CallTimedOut."""
        return await self._find_offsets(dict.fromkeys(partitions, LATEST))

    async def offsets_for_times(
        self, timestamps_ms: Mapping[TopicPartition, int]
    ) -> dict[TopicPartition, int | None]:
        """Return the offset of the first record at or after each timestamp, or None if there is none.

        Raises ApiError, CallTimedOut.
        """
        found = await self._find_offsets(timestamps_ms)
        return {partition: None if offset < 0 else offset for partition, offset in found.items()}

    async def _find_offsets(self, timestamps_ms: Mapping[TopicPartition, int]) -> dict[TopicPartition, int]:
        found = await find_offsets(self.cluster, timestamps_ms, read_committed=self._settings.read_committed)
        return {partition: result.offset for partition, result in found.complete().items()}

    # --- offsets of the group --------------------------------------------------------------------

    async def commit(self, offsets: Mapping[TopicPartition, int] | None = None) -> None:
        """Commit `offsets`. Default: the current position of each assigned partition.

        Raises ApiError, CallTimedOut.
        """
        positions = self._stream.returned()
        if offsets is not None:
            positions = {partition: CommittedOffset(offset) for partition, offset in offsets.items()}
        membership = self._member()
        self._stream.mark_processed(positions)  # or the next automatic commit would go back
        await membership.commit(positions)

    async def committed(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
        """Return the group's committed offsets. Partitions without one are left out."""
        group_id = self._settings.group_id
        if group_id is None:
            raise ValueError("Only consumers with a group_id have committed offsets.")
        found = await self.cluster.call(fetch_offsets(group_id, list(partitions)))
        return {partition: committed.offset for partition, committed in found.items()}

    @property
    def group_metadata(self) -> ConsumerGroupMetadata:
        """This member of the group, for `Producer.send_offsets`."""
        return self._member().identity

    def _member(self) -> Membership:
        if self._membership is None:
            raise ValueError("Only started consumers with a group_id can commit offsets.")
        return self._membership

    # --- background ------------------------------------------------------------------------------

    async def _close(self, positions: Positions) -> None:
        self._stream.fail(RuntimeError("The consumer is closed. Create another one."))
        await self._background.stop()
        try:
            await self._fetch_sender.close()
            if self._membership is not None:
                await self._membership.leave(positions)
            await self._telemetry.close()
        finally:
            await self.cluster.close()

    def _member_id(self) -> str | None:
        return None if self._membership is None else self._membership.identity.member_id

    def _on_error(self, error: Exception) -> None:
        self._stream.fail(error)


def _unchanged(record: Any) -> Any:
    return record


def _by_name(topics: Topics[Any, Any]) -> dict[str, Topic[Any, Any] | None]:
    """Return the topics by name. None for those without types."""
    if isinstance(topics, re.Pattern):
        return {}
    listed = [topics] if isinstance(topics, str | Topic) else topics
    return {
        each if isinstance(each, str) else each.name: None if isinstance(each, str) else each
        for each in listed
    }


def _deserializer(
    topics: Mapping[str, Topic[Any, Any] | None],
) -> Callable[[RawRecord], ConsumerRecord[Any, Any]]:
    def deserialize(record: RawRecord) -> ConsumerRecord[Any, Any]:
        topic = topics[record.topic]
        if topic is None:
            return record
        if topic.uses_schemas:
            topic.check_has_schemas(record)
        return topic.deserialize(record)

    return deserialize
