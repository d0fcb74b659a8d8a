"""Finds the partitions of the topics that a producer writes to."""

import asyncio
import logging
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.cluster_view import NO_LEADER
from ottla.client.core.producer.partition_queue import PartitionQueue
from ottla.client.core.producer.partitioner import Partitioner
from ottla.client.core.producer.producer import ProducerCore
from ottla.client.core.producer.settings import ProducerSettings
from ottla.client.runtime.ports import current_ports
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition

_NO_SUCH_TOPIC = {
    ErrorCode.INVALID_TOPIC_EXCEPTION: "Invalid topics",
    ErrorCode.TOPIC_AUTHORIZATION_FAILED: "Not authorized to access topics",
}
_ATTEMPTS_BEFORE_WARNING = 10
"""The number of metadata requests to make before warning about a missing topic.

An auto-created topic appears sooner than this, so it doesn't trigger the warning.
"""
_ATTEMPTS_FOR_PARTITION = 10
"""The number of metadata requests to make before concluding that a partition doesn't exist.

Retries are needed because a broker may learn about a new partition later than the client does.
"""
_log = logging.getLogger("ottla.client")


class Partitioners(dict[str, Partitioner[PartitionQueue]]):
    """Maps each topic name to its partitioner. Call `find` to add a new topic."""

    def __init__(self, settings: ProducerSettings, cluster: Cluster, core: ProducerCore) -> None:
        super().__init__()
        self._settings = settings
        self._cluster = cluster
        self._core = core
        self._entropy = current_ports().entropy
        self._finding: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)
        """A lock for each topic, so that many waiting calls share one metadata request."""
        self.waiting_records = Counter[str]()
        """The number of records waiting for metadata or memory, by topic. Topics with none are omitted."""

    def knows(self, topic: str, partition: int | None) -> bool:
        """Return whether the topic is known and, if `partition` is given, whether that partition exists."""
        return topic in self and (partition is None or 0 <= partition < len(self[topic].partitions))

    async def find(self, topic: str, partition: int | None = None, deadline_s: float | None = None) -> None:
        """Wait for the topic's metadata. The request creates the topic if the cluster allows it.

        Raises ApiError if `partition` doesn't exist, or if `deadline_s` passes. The default deadline is
        `max_block_ms` from now.
        """
        if not isinstance(topic, str):
            raise TypeError(f"topic must be a string or a Topic, not {type(topic).__name__}.")

        within_ms = self._settings.max_block_ms
        if deadline_s is None:
            deadline_s = asyncio.get_running_loop().time() + within_ms / 1000

        try:
            async with asyncio.timeout_at(deadline_s), self._finding[topic]:
                await self._refresh_until_known(topic)
                self._update(topic)
                if partition is not None:
                    await self._refresh_until_added(topic, partition)
        except TimeoutError:
            raise ApiError(
                ErrorCode.REQUEST_TIMED_OUT, f"Topic {topic} not present in metadata after {within_ms} ms."
            ) from None

    async def refresh(self, topics: Iterable[str], *, create: bool = True) -> None:
        """Refresh the metadata of these topics, and update their partitioners. Raises CallTimedOut."""
        await self._cluster.refresh(topics, create=create)
        for topic in topics:
            if topic in self:
                self._update(topic)

    async def refresh_existing(self) -> None:
        """Look for new partitions, and forget deleted topics that are not in use. Raises CallTimedOut."""
        view = self._cluster.view
        await self.refresh(list(filter(view.partitions_of, self)), create=False)
        for topic in [topic for topic in self if not (view.partitions_of(topic) or self._is_in_use(topic))]:
            self._core.forget(self.pop(topic).partitions)
            del self._finding[topic]
            view.topics.pop(topic, None)

    def _is_in_use(self, topic: str) -> bool:
        has_batches = any(queue.batches for queue in self[topic].partitions)
        return has_batches or topic in self.waiting_records or self._finding[topic].locked()

    def _update(self, topic: str) -> None:
        """Update a topic's partitioner from the metadata.

        If the topic is missing, keep its old partitions.
        """
        numbers = self._cluster.view.partitions_of(topic)
        current = self.get(topic)
        if numbers and (current is None or len(current.partitions) != len(numbers)):
            queues = [self._core.queue(TopicPartition(topic, number)) for number in numbers]
            self[topic] = Partitioner(queues, self._settings.batch_size, self._choose)

    def _choose(self, queues: Sequence[PartitionQueue]) -> PartitionQueue:
        """Choose a random partition, preferring those that have a leader."""
        view = self._cluster.view
        choices = [queue for queue in queues if view.leader(queue.partition) != NO_LEADER] or queues
        return choices[self._entropy.below(len(choices))]

    async def _refresh_until_added(self, topic: str, partition: int) -> None:
        """Refresh the metadata a few times while the partition is missing, in case it was just added."""
        for attempt in range(_ATTEMPTS_FOR_PARTITION):
            if partition < len(self[topic].partitions):
                break
            if attempt:
                await asyncio.sleep(self._settings.retry_backoff_ms / 1000)
            await self.refresh([topic])

        if not self.knows(topic, partition):
            count = len(self[topic].partitions)
            text = f"Partition {partition} of topic {topic} with partition count {count} is not present."
            raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, text)

    async def _refresh_until_known(self, topic: str) -> None:
        attempts = 0
        while not self._cluster.view.partitions_of(topic):
            attempts += 1
            if attempts == _ATTEMPTS_BEFORE_WARNING:
                within_s = self._settings.max_block_ms / 1000
                _log.warning("Topic %s does not exist. Create it within %g s.", topic, within_s)

            view = await self._cluster.refresh([topic], create=True)
            if view.partitions_of(topic):
                return

            description = view.topics.get(topic)
            if description is not None and description.error in _NO_SUCH_TOPIC:
                code = ErrorCode(description.error)
                raise ApiError(code, f"{_NO_SUCH_TOPIC[code]}: [{topic}]")
            await asyncio.sleep(self._settings.retry_backoff_ms / 1000)
