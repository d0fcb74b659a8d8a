"""The share group consumer for code without an event loop."""

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from functools import partial
from typing import Generic, Self

from ottla.client import share_consumer
from ottla.client.blocking.callbacks import Callbacks
from ottla.client.blocking.loop_bridge import BlockingClient, plain, waiting
from ottla.client.configuring.configured_by import reading_configured_by
from ottla.client.consuming.processing.stop_signals import handle_stop_signals
from ottla.client.consuming.record_reader import blocking_deserializer
from ottla.client.consuming.user_code import check_synchronous
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.core.consumer.share_settings import ShareConsumerSettings
from ottla.client.core.failure_policy import (
    RETRY_DELAYS_MS,
    ErrorClasses,
    OutageErrors,
)
from ottla.client.core.health import Health
from ottla.client.share_consumer import AcknowledgementCallback, Topics
from ottla.client.topic import Key, Value
from ottla.protocol.ids import TopicPartition


class ShareConsumer(BlockingClient[share_consumer.ShareConsumer[Key, Value]], Generic[Key, Value]):
    """A consumer in a share group, where each record is locked to one member at a time.

    Use it with `with` and `for`. See `ottla.client.ShareConsumer` for when a record counts as accepted.

    Java: `KafkaShareConsumer` (KIP-932).

    Example:
        ```python
        with ShareConsumer("scans", bootstrap_servers="localhost:9092", group_id="radiology") as consumer:
            for record in consumer:
                print(record.value)
        ```
    """

    @reading_configured_by(ShareConsumerSettings)
    def __init__(self, topics: Topics[Key, Value], settings: ShareConsumerSettings) -> None:
        super().__init__(share_consumer.ShareConsumer(topics, **vars(settings)))
        self._deliveries = self._client._deliveries  # noqa: SLF001  # shares the client's internals
        self._deserialize = blocking_deserializer(self._client._topics)  # noqa: SLF001
        self._callbacks = Callbacks(self._caller)
        self._client._state.caller_thread = self._callbacks  # noqa: SLF001
        self._on_acknowledged: AcknowledgementCallback | None = None

    start = waiting(share_consumer.ShareConsumer.start)
    acknowledge = plain(share_consumer.ShareConsumer.acknowledge)
    metrics = plain(share_consumer.ShareConsumer.metrics)
    stop = plain(share_consumer.ShareConsumer.stop)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *error: object) -> None:
        self._caller.close_on_exit(self.close)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> ConsumerRecord[Key, Value]:
        return self.poll(max_records=1)[0]

    def poll(
        self, *, max_records: int = 500, timeout_ms: int | None = None
    ) -> list[ConsumerRecord[Key, Value]]:
        """Return the next records, or [] after `timeout_ms`. See `ottla.client.ShareConsumer.poll`."""
        polled: list[RawRecord] = []
        records: list[ConsumerRecord[Key, Value]] = []

        async def fetch() -> None:  # fills `polled` in case a KeyboardInterrupt discards the return value
            polled.extend(await self._deliveries.poll(max_records, timeout_ms))

        async def end_decoding(error: BaseException) -> bool:
            return self._deliveries.handle_decode_error(polled, len(records), error)

        try:
            self._callbacks.run(fetch)
            for record in polled:
                records.append(self._deserialize(record) if self._deserialize else record)  # type: ignore[arg-type]  # noqa: PERF401
        except BaseException as error:
            if self._caller.run(partial(end_decoding, error)):
                raise
        return records

    def commit(self) -> None:
        """Accept the records from the last poll, and send all acknowledgements. Raises ApiError."""
        self._callbacks.run(self._client.commit)

    def close(self) -> None:
        """Send the acknowledgements, and leave the group. See `ottla.client.ShareConsumer.close`."""
        self._callbacks.run(self._client.close)

    def process(
        self,
        handler: Callable[[ConsumerRecord[Key, Value]], None],
        *,
        concurrency: int = 1,
        retry_delays_ms: Sequence[int] = RETRY_DELAYS_MS,
        outage_errors: OutageErrors = (),
        permanent_errors: ErrorClasses = (),
        handler_timeout_ms: int | None = None,
        dead_letter_topic: str | None = None,
    ) -> None:
        """Call `handler` for each record until `stop` is called.

        The handler runs in this thread, or in a thread pool if `concurrency` is greater than 1. See
        `ottla.client.ShareConsumer.process` for the arguments.
        """
        self._callbacks.run_with_handlers(
            lambda: self._client.process(
                handler,
                concurrency=concurrency,
                retry_delays_ms=retry_delays_ms,
                outage_errors=outage_errors,
                permanent_errors=permanent_errors,
                handler_timeout_ms=handler_timeout_ms,
                dead_letter_topic=dead_letter_topic,
            )
        )

    def stop_on_signals(self) -> AbstractContextManager[None]:
        """Return a context manager in which SIGINT and SIGTERM call `stop`. Use it in the main thread."""
        return handle_stop_signals(self._client.stop, self._caller.loop)

    @property
    def health(self) -> Health:
        """The consumer's status for health checks, including the reason if it isn't making progress."""
        return self._client.health

    @property
    def assignment(self) -> list[TopicPartition]:
        """The partitions that this consumer reads. Other members of the group may read them too."""
        return self._client.assignment

    @property
    def on_acknowledged(self) -> AcknowledgementCallback | None:
        """A callback for acknowledgement results, run inside `poll`, `commit`, `process` or `close`."""
        return self._on_acknowledged

    @on_acknowledged.setter
    def on_acknowledged(self, callback: AcknowledgementCallback | None) -> None:
        if callback is not None:
            check_synchronous("on_acknowledged", callback)
        self._on_acknowledged = callback
        self._client.on_acknowledged = None if callback is None else partial(self._callbacks.post, callback)
