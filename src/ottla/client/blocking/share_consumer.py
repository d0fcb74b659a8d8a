"""The consumer for share groups, for code without an event loop."""

from collections.abc import Callable, Sequence
from typing import Generic, Self

from ottla.client import share_consumer
from ottla.client.blocking.calling import BlockingClient, plain, waiting
from ottla.client.configured_by import reading_configured_by
from ottla.client.core.consumer.record import ConsumerRecord
from ottla.client.core.consumer.share_session import Acknowledgement
from ottla.client.core.consumer.share_settings import ShareConsumerSettings
from ottla.client.share_consumer import AcknowledgedOffsets, Topics
from ottla.client.topic import Key, Value
from ottla.protocol.ids import TopicPartition

_AcknowledgementCallback = Callable[[Sequence[AcknowledgedOffsets]], None]


class ShareConsumer(BlockingClient[share_consumer.ShareConsumer[Key, Value]], Generic[Key, Value]):
    """Reads records that no other consumer of the group gets at the same time.

    Use it with `with` and `for`. `ottla.client.ShareConsumer` explains when a record counts as accepted.
    """

    @reading_configured_by(ShareConsumerSettings)
    def __init__(self, topics: Topics[Key, Value], settings: ShareConsumerSettings) -> None:
        super().__init__(share_consumer.ShareConsumer(topics, **vars(settings)))

    start = waiting(share_consumer.ShareConsumer.start)
    close = waiting(share_consumer.ShareConsumer.close)
    acknowledge = plain(share_consumer.ShareConsumer.acknowledge)
    commit = waiting(share_consumer.ShareConsumer.commit)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, error_type: type[BaseException] | None, *error: object) -> None:
        """After an exception, the current records are delivered again."""
        self._caller.run(lambda: self._client.__aexit__(error_type))

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> ConsumerRecord[Key, Value]:
        return self.poll(1)[0]

    def poll(self, max_records: int = 500, timeout_ms: int | None = None) -> list[ConsumerRecord[Key, Value]]:
        """Return the next records. Waits until there is one, or returns [] after `timeout_ms`."""
        records: list[ConsumerRecord[Key, Value]] = []

        async def fetch() -> None:
            records.extend(await self._client.poll(max_records, timeout_ms))

        async def release() -> None:
            for record in records:
                self._client.acknowledge(record, Acknowledgement.RELEASE)

        try:
            self._caller.run(fetch)
        except BaseException:  # KeyboardInterrupt can follow a fetch whose records the caller never gets
            self._caller.run(release)
            raise
        return records

    @property
    def is_connected(self) -> bool:
        """Whether a broker is connected, for health checks. If not, the consumer tries again and again."""
        return self._client.is_connected

    @property
    def assignment(self) -> list[TopicPartition]:
        """The partitions that this consumer reads. Others may read them too."""
        return self._client.assignment

    @property
    def on_acknowledged(self) -> _AcknowledgementCallback | None:
        """Called in the background thread with the outcome of acknowledgements. It must not call a client."""
        return self._client.on_acknowledged

    @on_acknowledged.setter
    def on_acknowledged(self, callback: _AcknowledgementCallback | None) -> None:
        self._client.on_acknowledged = callback
