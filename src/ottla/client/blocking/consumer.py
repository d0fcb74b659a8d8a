"""The consumer for code without an event loop."""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from typing import Generic, Self

from ottla.client import consumer
from ottla.client.blocking.calling import BlockingClient, plain, waiting
from ottla.client.blocking.producer import Producer
from ottla.client.configured_by import reading_configured_by
from ottla.client.consumer import Topics
from ottla.client.consuming.stop_signals import stopped_by_signals
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.consumer.record import ConsumerRecord
from ottla.client.core.consumer.settings import EARLIEST, LATEST, ConsumerSettings
from ottla.client.core.producer.transactions import ConsumerGroupMetadata
from ottla.client.topic import Key, Value
from ottla.protocol.ids import TopicPartition

_HOLD_MS_MAX = 1_000
"""How long the iteration goes on with the records of one poll."""


class Consumer(BlockingClient[consumer.Consumer[Key, Value]], Generic[Key, Value]):
    """Reads records from topics. Use it with `with` and `for`.

    The iteration polls up to `max_poll_records` at once, and fewer if the application is slow. It polls again
    after a second at the latest, because the group sees progress and moves partitions only between two polls.
    """

    @reading_configured_by(ConsumerSettings)
    def __init__(self, topics: Topics[Key, Value], settings: ConsumerSettings) -> None:
        super().__init__(consumer.Consumer(topics, **vars(settings)))
        self._stream = self._client._stream  # noqa: SLF001  both classes are one consumer
        self._unread: deque[ConsumerRecord[Key, Value]] = deque()
        """Records that the iteration has not returned yet."""
        self._polled: list[ConsumerRecord[Key, Value]] = []
        """The records of the last poll in the background thread, read or not."""
        self._polled_s = 0.0
        """Time at which `_polled` has arrived."""
        self._hold_s = min(_HOLD_MS_MAX, settings.max_poll_interval_ms / 10) / 1000
        self._max_poll_records = settings.max_poll_records
        self._current: list[ConsumerRecord[Key, Value]] = []
        """The records that the application is processing."""

    start = waiting(consumer.Consumer.start)
    assign = plain(consumer.Consumer.assign)
    committed = waiting(consumer.Consumer.committed)
    stop = plain(consumer.Consumer.stop)
    resume = plain(consumer.Consumer.resume)
    paused = plain(consumer.Consumer.paused)
    beginning_offsets = waiting(consumer.Consumer.beginning_offsets)
    end_offsets = waiting(consumer.Consumer.end_offsets)
    offsets_for_times = waiting(consumer.Consumer.offsets_for_times)
    _pause = plain(consumer.Consumer.pause)
    _current_lag = plain(consumer.Consumer.current_lag)
    _process = waiting(consumer.Consumer.process)
    _process_in_transactions = waiting(consumer.Consumer.process_in_transactions)
    _commit = waiting(consumer.Consumer.commit)
    _position = plain(consumer.Consumer.position)
    _seek = plain(consumer.Consumer.seek)
    _seek_to_time = plain(consumer.Consumer.seek_to_time)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, error_type: type[BaseException] | None, *error: object) -> None:
        """Close. The records of the last `next` or `poll` count as processed, except after an exception."""
        if error_type is None:
            self._current = []
        self.close()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> ConsumerRecord[Key, Value]:
        if self._must_poll():
            count = self._records_per_poll()
            self._fetch(lambda: self._client.poll(count))
        record = self._unread[0]
        self._current = [record]
        self._unread.popleft()
        return record

    def poll(
        self, max_records: int | None = None, timeout_ms: int | None = None
    ) -> list[ConsumerRecord[Key, Value]]:
        """Return the next records. Waits until there is one, or returns [] after `timeout_ms`.

        Returns up to `max_records`. Default: the setting `max_poll_records`.
        """
        if max_records is None:
            max_records = self._max_poll_records
        if self._must_poll():
            self._fetch(lambda: self._client.poll(max_records, timeout_ms))
        return self._take(max_records)

    def batches(
        self, max_records: int = 500, max_wait_ms: int = 1_000
    ) -> Iterator[list[ConsumerRecord[Key, Value]]]:
        """Iterate over lists of records. A list is complete after `max_wait_ms`, even if it is short."""
        batches = self._client.batches(max_records, max_wait_ms)
        while True:
            if self._must_poll():
                self._fetch(batches.__anext__)
            yield self._take(max_records)

    def close(self) -> None:
        """Stop, and leave the group.

        The records of the last `next` or `poll` do not count as processed, because their processing may have
        failed. Call `commit` first if it has succeeded.
        """

        async def close() -> None:
            offsets = {TopicPartition(each.topic, each.partition): each.offset + 1 for each in self._polled}
            offsets |= _first_offsets([*self._current, *self._unread])
            self._unread.clear()
            positions = {partition: CommittedOffset(offset) for partition, offset in offsets.items()}
            self._stream.mark_processed(positions)
            await self._client.close()

        self._caller.run(close)

    def process(
        self,
        handler: Callable[[ConsumerRecord[Key, Value]], None],
        *,
        concurrency: int = 1,
        retry_delays_ms: Sequence[int] = (100, 1_000, 10_000),
        dead_letter_topic: str | None = None,
    ) -> None:
        """Call `handler` for each record in a thread, until SIGINT, SIGTERM or `stop`.

        `ottla.client.Consumer.process` explains the arguments.
        """
        with stopped_by_signals(self._client.stop, self._caller.loop):
            self._process(
                handler,
                concurrency=concurrency,
                retry_delays_ms=retry_delays_ms,
                dead_letter_topic=dead_letter_topic,
            )

    def process_in_transactions(
        self,
        handler: Callable[[ConsumerRecord[Key, Value]], None],
        producer: Producer,
        *,
        max_records: int = 500,
        retry_delays_ms: Sequence[int] = (100, 1_000, 10_000),
        dead_letter_topic: str | None = None,
    ) -> None:
        """Call `handler` for each record in a thread, until SIGINT, SIGTERM or `stop`.

        What `handler` writes with `producer` becomes visible together with the offsets of the records.
        `ottla.client.Consumer.process_in_transactions` explains the arguments.
        """

        def call_handler(record: ConsumerRecord[Key, Value]) -> None:
            try:
                handler(record)
            finally:
                producer.finish_enqueuing()

        async def call_in_thread(record: ConsumerRecord[Key, Value]) -> None:
            await asyncio.to_thread(call_handler, record)

        with stopped_by_signals(self._client.stop, self._caller.loop):
            self._process_in_transactions(
                call_in_thread,
                producer.client,
                max_records=max_records,
                retry_delays_ms=retry_delays_ms,
                dead_letter_topic=dead_letter_topic,
            )

    @property
    def is_connected(self) -> bool:
        """Whether a broker is connected, for health checks. If not, the consumer tries again and again."""
        return self._client.is_connected

    @property
    def assignment(self) -> list[TopicPartition]:
        """The partitions that this consumer reads."""
        return self._client.assignment

    @property
    def group_metadata(self) -> ConsumerGroupMetadata:
        """This member of the group, for `Producer.send_offsets`."""
        return self._client.group_metadata

    def position(self, partition: TopicPartition) -> int | None:
        """Return the offset of the next record to read, or None if it is not known yet."""
        unread = self._unread_offsets().get(partition)
        return self._position(partition) if unread is None else unread

    def seek(self, partition: TopicPartition, offset: int) -> None:
        """Continue with the record at `offset`."""
        self._forget(partition)
        self._seek(partition, offset)

    def seek_to_time(self, partition: TopicPartition, timestamp_ms: int) -> None:
        """Continue with the first record that has this timestamp or a later one."""
        self._forget(partition)
        self._seek_to_time(partition, timestamp_ms)

    def pause(self, partitions: Iterable[TopicPartition]) -> None:
        """Return no more records of these partitions until `resume`. The consumer keeps them."""
        wanted, unread = list(partitions), self._unread_offsets()
        self._pause(wanted)
        for partition in unread.keys() & wanted:
            self.seek(partition, unread[partition])

    def current_lag(self, partition: TopicPartition) -> int | None:
        """Return how many offsets this consumer is behind the end of `partition`, or None if unknown."""
        lag, polled, position = (
            self._current_lag(partition),
            self._position(partition),
            self.position(partition),
        )
        return None if lag is None or polled is None or position is None else lag + polled - position

    def seek_to_beginning(self, partition: TopicPartition) -> None:
        """Continue with the first record."""
        self.seek_to_time(partition, EARLIEST)

    def seek_to_end(self, partition: TopicPartition) -> None:
        """Continue with the next new record."""
        self.seek_to_time(partition, LATEST)

    def commit(self, offsets: Mapping[TopicPartition, int] | None = None) -> None:
        """Commit `offsets`. Default: the current position of each assigned partition.

        Raises ApiError, CallTimedOut.
        """
        if offsets is None:
            positions = {partition: self.position(partition) for partition in self.assignment}
            offsets = {partition: offset for partition, offset in positions.items() if offset is not None}
        self._commit(offsets)

    def _take(self, max_records: int) -> list[ConsumerRecord[Key, Value]]:
        self._current = list(islice(self._unread, max_records))
        for _ in self._current:
            self._unread.popleft()
        return self._current.copy()

    def _must_poll(self) -> bool:
        """Return whether there is no unread record, or the unread ones may belong to another consumer."""
        return (
            not self._unread
            or self._stream.failure is not None
            or self._caller.loop.time() - self._polled_s > self._hold_s
        )

    def _records_per_poll(self) -> int:
        """Return how many records the application processes in half of `_hold_s`, at its latest speed."""
        read, elapsed_s = len(self._polled) - len(self._unread), self._caller.loop.time() - self._polled_s
        if not read or not elapsed_s:
            return self._max_poll_records
        return max(1, min(self._max_poll_records, int(read / elapsed_s * self._hold_s / 2)))

    def _fetch(self, poll: Callable[[], Awaitable[list[ConsumerRecord[Key, Value]]]]) -> None:
        """Put back the unread records, and wait for new ones.

        The background thread stores them, so that KeyboardInterrupt in this thread loses none.
        """
        self._current = []

        async def fetch() -> None:
            if self._unread:
                self._stream.read_again(self._unread_offsets())
            self._unread.clear()
            self._polled = []
            self._polled = await poll()
            self._polled_s = self._caller.loop.time()
            self._unread.extend(self._polled)

        self._caller.run(fetch)

    def _unread_offsets(self) -> dict[TopicPartition, int]:
        """Return the offset of the first unread record of each partition."""
        return _first_offsets(self._unread)

    def _forget(self, partition: TopicPartition) -> None:
        unread = [each for each in self._unread if (each.topic, each.partition) != partition]
        self._unread = deque(unread)
        self._current = [each for each in self._current if (each.topic, each.partition) != partition]


def _first_offsets(records: Sequence[ConsumerRecord[Key, Value]]) -> dict[TopicPartition, int]:
    return {TopicPartition(each.topic, each.partition): each.offset for each in reversed(records)}
