"""Reads a compacted topic that holds a service's state, like Kafka's `KafkaBasedLog`."""

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager, suppress
from typing import Any, Final

from ottla.client.admin import Admin
from ottla.client.consumer import Consumer
from ottla.client.core.admin.topics import DescribedTopic
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.consumer.settings import LATEST
from ottla.client.core.restored_cluster import ClusterRestored
from ottla.protocol.errors import ApiError, KafkaError, UnknownTopicOrPartition
from ottla.protocol.ids import TopicPartition

_POLL_S: Final = 0.01
_CREATION_BACKOFF_S: Final = 0.05
_ERROR_BACKOFF_S: Final = 0.5
_log = logging.getLogger("ottla.client")


class CompactedTopic:
    """Reads all of a topic's committed records. Its methods can raise KafkaError."""

    def __init__(self, name: str, admin: Admin, client: Mapping[str, Any]) -> None:
        """`client` contains the keyword arguments for the consumer."""
        self._name = name
        self._admin = admin
        self._progress = asyncio.Event()
        self._consumer = Consumer[Any, Any](
            name,
            **client,
            group_id=None,
            auto_offset_reset="earliest",
            isolation_level="read_committed",
            allow_auto_create_topics=False,
        )

    async def describe(self) -> DescribedTopic | None:
        with suppress(UnknownTopicOrPartition):
            return (await self._admin.describe_topics([self._name]))[0]
        return None

    async def ensure_exists(self, create: Callable[[], Awaitable[None]]) -> DescribedTopic:
        """Call `create` repeatedly until the brokers report that the topic exists."""
        while (description := await self.describe()) is None:
            await create()
            await asyncio.sleep(_CREATION_BACKOFF_S)
        return description

    async def cleanup_policy(self) -> str | None:
        """Return the topic's `cleanup.policy`, or None if the client isn't allowed to see it."""
        with suppress(ApiError):
            [entries] = (await self._admin.describe_configs([self._name])).values()
            return next((entry.value for entry in entries if entry.name == "cleanup.policy"), None)
        return None

    @asynccontextmanager
    async def reading(
        self,
        apply: Callable[[RawRecord], None],
        on_restored: Callable[[ClusterRestored], None] = lambda _: None,
    ) -> AsyncIterator[None]:
        """Pass each record to `apply` in the background, until the block ends or the cluster is restored."""
        async with self._consumer:
            reader = asyncio.create_task(self._read(apply, on_restored))
            try:
                yield
            finally:
                reader.cancel()
                await asyncio.wait([reader])

    async def read_to_end(self, partition_count: int, *, awaits_transactions: bool) -> None:
        """Read up to the last stable offsets, or up to the high watermarks if `awaits_transactions`."""
        latest = {TopicPartition(self._name, index): LATEST for index in range(partition_count)}
        ends = await self._admin.find_offsets(latest, read_committed=not awaits_transactions)
        for partition, end in ends.complete().items():
            await self.wait_for(partition.partition, end.offset)

    async def wait_for(self, partition: int, end_offset: int) -> None:
        """Wait until all records before `end_offset` have been applied."""
        while (self._consumer.position(TopicPartition(self._name, partition)) or 0) < end_offset:
            self._progress.clear()
            # Transaction markers advance the position without delivering a record.
            with suppress(TimeoutError):
                async with asyncio.timeout(_POLL_S):
                    await self._progress.wait()

    async def _read(
        self, apply: Callable[[RawRecord], None], on_restored: Callable[[ClusterRestored], None]
    ) -> None:
        while True:
            try:
                records = await self._consumer.poll()
            except ClusterRestored as error:  # `read_to_end` raises it too
                _log.error("Stopped reading %s. %s", self._name, error)
                on_restored(error)
                return
            except KafkaError as error:
                _log.warning("%s can't be read: %s Trying again.", self._name, error)
                await asyncio.sleep(_ERROR_BACKOFF_S)
                continue

            for record in records:
                apply(record)
            self._progress.set()
