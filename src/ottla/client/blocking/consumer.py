"""The consumer for code without an event loop."""

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from functools import partial
from typing import Generic, Self

from ottla.client import consumer
from ottla.client.blocking.callbacks import Callbacks, ForwardingListener, RebalanceListener
from ottla.client.blocking.loop_bridge import BlockingClient, plain, waiting
from ottla.client.blocking.producer import Producer
from ottla.client.configuring.arguments import check_ranges
from ottla.client.configuring.configured_by import reading_configured_by
from ottla.client.consumer import Topics
from ottla.client.consuming.processing.stop_signals import handle_stop_signals
from ottla.client.consuming.record_reader import blocking_deserializer
from ottla.client.consuming.user_code import check_synchronous
from ottla.client.core.consumer.record import ConsumerRecord
from ottla.client.core.consumer.settings import ConsumerSettings
from ottla.client.core.failure_policy import (
    RETRY_DELAYS_MS,
    ErrorClasses,
    OutageErrors,
)
from ottla.client.core.health import Health
from ottla.client.core.producer.transactions import ConsumerGroupMetadata
from ottla.client.core.stored_offset import Offsets
from ottla.client.topic import Key, Value
from ottla.protocol.ids import TopicPartition

_READ_AHEAD = 4_000
"""How many records to prefetch while the application iterates over the consumer.

The number is large because each round trip to the background thread costs as much as reading 50 records.
"""


class Consumer(BlockingClient[consumer.Consumer[Key, Value]], Generic[Key, Value]):
    """Reads records from topics. Use it with `with` and `for`.

    It works like `ottla.client.Consumer`. Deserializers and the rebalance listener run in the reading thread,
    while a background thread sends the heartbeats.

    Java: `KafkaConsumer`.

    Example:
        ```python
        with Consumer("pulse", bootstrap_servers="localhost:9092", group_id="ward") as consumer:
            for record in consumer:
                print(record.key, record.value)
        ```
    """

    @reading_configured_by(ConsumerSettings)
    def __init__(self, topics: Topics[Key, Value], settings: ConsumerSettings) -> None:
        super().__init__(consumer.Consumer(topics, **vars(settings)))
        self._stream = self._client._stream  # noqa: SLF001  # the wrapper shares the client's internals
        self._queue = self._stream.queue
        self._deserialize = blocking_deserializer(self._client._topics)  # noqa: SLF001
        self._callbacks = Callbacks(self._caller)
        self._client._state.caller_thread = self._callbacks  # noqa: SLF001
        self._stored_offsets: Callable[[Sequence[TopicPartition]], Offsets] | None = None
        self._max_poll_records = settings.max_poll_records

    start = waiting(consumer.Consumer.start)
    metrics = plain(consumer.Consumer.metrics)
    assign = plain(consumer.Consumer.assign)
    committed = waiting(consumer.Consumer.committed)
    stop = plain(consumer.Consumer.stop)
    resume = plain(consumer.Consumer.resume)
    paused = plain(consumer.Consumer.paused)
    beginning_offsets = waiting(consumer.Consumer.beginning_offsets)
    end_offsets = waiting(consumer.Consumer.end_offsets)
    offsets_for_times = waiting(consumer.Consumer.offsets_for_times)
    pause = plain(consumer.Consumer.pause)
    current_lag = plain(consumer.Consumer.current_lag)
    commit = waiting(consumer.Consumer.commit)
    position = plain(consumer.Consumer.position)
    seek = plain(consumer.Consumer.seek)
    seek_to_time = plain(consumer.Consumer.seek_to_time)
    seek_to_beginning = plain(consumer.Consumer.seek_to_beginning)
    seek_to_end = plain(consumer.Consumer.seek_to_end)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *error: object) -> None:
        self._caller.close_on_exit(self.close)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> ConsumerRecord[Key, Value]:
        self._caller.check_process()
        while (record := self._queue.pop(self._deserialize)) is None:
            self._callbacks.run(partial(self._stream.wait, _READ_AHEAD))
        return record

    def poll(
        self, *, max_records: int | None = None, timeout_ms: int | None = None
    ) -> list[ConsumerRecord[Key, Value]]:
        """Return the next records, or [] after `timeout_ms`. See `ottla.client.Consumer.poll`."""
        check_ranges(max_records=max_records, timeout_ms=timeout_ms)

        deadline_s = None if timeout_ms is None else self._caller.loop.time() + timeout_ms / 1000
        max_records = self._max_poll_records if max_records is None else max_records
        self._caller.check_process()

        is_ready = len(self._queue) >= max_records
        while is_ready or self._callbacks.run(partial(self._stream.wait, max_records, deadline_s)):
            if records := self._queue.pop_many(self._deserialize, max_records):
                return records
            is_ready = False
        return []

    def close(self, *, leave: bool = True) -> None:
        """Stop consuming, and leave the group. See `ottla.client.Consumer.close`.

        The last returned record or batch does not count as handled, unless you call `commit` first.
        """
        self._callbacks.run(partial(self._client.close, leave=leave))

    def stop_on_signals(self) -> AbstractContextManager[None]:
        """Return a context manager in which SIGINT and SIGTERM call `stop`. Use it in the main thread."""
        return handle_stop_signals(self._client.stop, self._caller.loop)

    @property
    def rebalance_listener(self) -> RebalanceListener | None:
        """The listener that is called when the assignment changes. Set it before `start`."""
        forwarding = self._client.rebalance_listener
        return forwarding.listener if isinstance(forwarding, ForwardingListener) else None

    @rebalance_listener.setter
    def rebalance_listener(self, listener: RebalanceListener) -> None:
        self._client.rebalance_listener = ForwardingListener(listener, self._callbacks)

    @property
    def cluster_id(self) -> str:
        """See `ottla.client.Consumer.cluster_id`."""
        return self._client.cluster_id

    @property
    def stored_offsets(self) -> Callable[[Sequence[TopicPartition]], Offsets] | None:
        """Like `ottla.client.Consumer.stored_offsets`, but the function runs in the reading thread."""
        return self._stored_offsets

    @stored_offsets.setter
    def stored_offsets(self, load: Callable[[Sequence[TopicPartition]], Offsets]) -> None:
        check_synchronous("stored_offsets", load)
        self._client.stored_offsets = partial(self._callbacks.call, load)
        self._stored_offsets = load

    def process(
        self,
        handler: Callable[[ConsumerRecord[Key, Value]], None]
        | Callable[[list[ConsumerRecord[Key, Value]]], None],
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

        The handler runs in this thread, or in a thread pool if `concurrency` is greater than 1. See
        `ottla.client.Consumer.process` for the arguments.
        """
        self._callbacks.run_with_handlers(
            lambda: self._client.process(
                handler,
                concurrency=concurrency,
                batch_size=batch_size,
                batch_wait_ms=batch_wait_ms,
                retry_delays_ms=retry_delays_ms,
                outage_errors=outage_errors,
                permanent_errors=permanent_errors,
                handler_timeout_ms=handler_timeout_ms,
                dead_letter_topic=dead_letter_topic,
                accepts_replays=accepts_replays,
            )
        )

    def process_in_transactions(
        self,
        handler: Callable[[ConsumerRecord[Key, Value]], None],
        producer: Producer,
        *,
        max_records: int = 500,
        retry_delays_ms: Sequence[int] | None = None,
        outage_errors: OutageErrors = (),
        permanent_errors: ErrorClasses = (),
        handler_timeout_ms: int | None = None,
        dead_letter_topic: str | None = None,
    ) -> None:
        """Call `handler` for each record in this thread, until `stop` is called.

        One transaction commits the consumed offsets and the records that `handler` writes with `producer`.
        See `ottla.client.Consumer.process_in_transactions` for the arguments.
        """
        self._callbacks.run_with_handlers(
            lambda: self._client.process_in_transactions(
                handler,
                producer.client,
                max_records=max_records,
                retry_delays_ms=retry_delays_ms,
                outage_errors=outage_errors,
                permanent_errors=permanent_errors,
                handler_timeout_ms=handler_timeout_ms,
                dead_letter_topic=dead_letter_topic,
            )
        )

    @property
    def health(self) -> Health:
        """The consumer's status for health checks, including the reason if it isn't making progress."""
        return self._client.health

    @property
    def assignment(self) -> list[TopicPartition]:
        """The partitions that this consumer reads."""
        return self._client.assignment

    @property
    def group_metadata(self) -> ConsumerGroupMetadata:
        """This consumer's identity in its group. Pass it to `Producer.send_offsets`."""
        return self._client.group_metadata
