"""A log backed by a compacted topic, like Kafka's `KafkaBasedLog`."""

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from typing import Any, Final

from ottla.client import Admin, Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.consumer.record import RawRecord
from ottla.client.state.compacted_topic import CompactedTopic
from ottla.connect.api.errors import ConnectError
from ottla.connect.core.entries import Entry
from ottla.connect.storage.log import Apply, apply_or_skip
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError

_CLOSE_S: Final = 1
_AFTER_DELETION: Final = "Save the connectors with GET /connectors?expand=info, and restart all workers."
_CREATE_AGAIN: Final = "Recreate it with cleanup.policy=compact."


class TopicLost(KafkaError):
    """The topic that backs a log has been deleted."""


@dataclass(frozen=True, kw_only=True)
class LogTopic:
    """The topic that backs a log, and the settings to create it with."""

    name: str
    key: str
    """The configuration key that names the topic."""
    partitions: int
    replication_factor: int
    configs: Mapping[str, str] = field(default_factory=dict)
    needs_one_partition: bool = False
    """Whether the topic must have a single partition, because record order matters across keys."""


class TopicLog:
    """Reads a topic's committed records, and appends new ones."""

    def __init__(self, topic: LogTopic, client: Mapping[str, Any]) -> None:
        """Create a log. `client` holds the keyword arguments for its Kafka clients."""
        self._topic = topic
        self._client = client
        self._topic_id = b""

    @asynccontextmanager
    async def reading(self, apply: Apply) -> AsyncIterator[None]:
        """Create the topic if it is missing, and read it. Raises ConnectError or KafkaError."""

        def apply_record(record: RawRecord) -> None:
            apply_or_skip(
                apply, f"{record.topic}-{record.partition}", record.offset, record.key, record.value
            )

        async with Admin(**self._client) as self._admin:
            self._reader = CompactedTopic(self._topic.name, self._admin, self._client)
            await self._ensure_topic()
            self._producer = Producer(**self._client, acks="all", enable_idempotence=True, linger_ms=0)
            # Don't let the producer auto-create the topic, because it wouldn't be compacted.
            cluster_of(self._producer).never_created = frozenset({self._topic.name})
            async with self._reader.reading(apply_record), self._producing():
                await self.read_to_end()
                yield

    @asynccontextmanager
    async def _producing(self) -> AsyncIterator[None]:
        """Run the producer. On exit, don't wait long for unsent records, since no caller needs them."""
        await self._producer.start()
        try:
            yield
        finally:
            with suppress(TimeoutError, KafkaError):
                async with asyncio.timeout(_CLOSE_S):
                    await self._producer.close()

    async def append(self, entries: Sequence[Entry]) -> None:
        sent = [self._producer.send(self._topic.name, value, key=key) for key, value in entries]
        for result in await asyncio.gather(*sent, return_exceptions=True):
            if isinstance(result, BaseException):
                raise result
        await self.read_to_end()

    async def read_to_end(self) -> None:
        """Wait until all records up to the current high watermarks are applied.

        The reader sees only committed records, so this also waits for open transactions to end (KIP-618).
        """
        await self._reader.read_to_end(await self._count_partitions(), awaits_transactions=True)

    async def check(self) -> None:
        await self._count_partitions()

    async def _count_partitions(self) -> int:
        """Return the number of partitions.

        Raises TopicLost if the topic is gone, or if a topic that needs a single partition was recreated.
        """
        name = self._topic.name
        if (described := await self._reader.describe()) is None:
            advice = _AFTER_DELETION if self._topic.needs_one_partition else _CREATE_AGAIN
            raise TopicLost(f"The topic {name} does not exist. {advice}")

        self._topic_id = self._topic_id or described.id
        if self._topic.needs_one_partition and described.id != self._topic_id:
            raise TopicLost(f"The topic {name} was deleted and recreated. {_AFTER_DELETION}")
        return len(described.partitions)

    async def _ensure_topic(self) -> None:
        topic = self._topic
        partitions = len((await self._reader.ensure_exists(self._create)).partitions)
        supplied = f"Topic '{topic.name}' supplied via the '{topic.key}' property is required to have"
        if topic.needs_one_partition and partitions > 1:
            raise ConnectError(
                f"{supplied} a single partition in order to guarantee consistency of connector "
                f"configurations, but found {partitions} partitions."
            )
        if (policy := await self._reader.cleanup_policy()) not in ("compact", None):
            raise ConnectError(
                f"{supplied} 'cleanup.policy=compact', but found the topic currently has "
                f"'cleanup.policy={policy}'. Its records would expire. Change the policy of the topic."
            )

    async def _create(self) -> None:
        topic = self._topic
        configs = {**topic.configs, "cleanup.policy": "compact"}
        try:
            await self._admin.create_topic(
                topic.name, topic.partitions, topic.replication_factor, configs=configs, exist_ok=True
            )
        except ApiError as error:
            key = topic.key.replace(".topic", ".replication.factor")
            advice = f" Lower {key}." if error.code is ErrorCode.INVALID_REPLICATION_FACTOR else ""
            raise ConnectError(f"The topic {topic.name} can't be created: {error}{advice}") from error
