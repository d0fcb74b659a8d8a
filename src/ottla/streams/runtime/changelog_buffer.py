"""Buffers store changes until a transaction ends, so that each key is written only once."""

from collections import defaultdict
from collections.abc import Iterable
from itertools import groupby
from operator import itemgetter

from ottla.client.producer import Producer
from ottla.client.producing.deliveries import RecordMetadata
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.streams.topology.results import ChangelogEntry


class ChangelogBuffer:
    """Collects the current transaction's changelog records, and tracks their delivery."""

    def __init__(self, producer: Producer) -> None:
        self._producer = producer
        self._changes: defaultdict[TopicPartition, dict[bytes | int, ChangelogEntry]] = defaultdict(dict)
        self.versioned: set[TopicPartition] = set()
        """The changelogs that receive every change. The others receive only the last change to each key."""
        self.end_offsets: dict[TopicPartition, int] = {}
        """The offset after the last acknowledged change, by changelog."""
        self.failure: ApiError | None = None

    def add(self, changes: list[ChangelogEntry]) -> None:
        for changelog, consecutive in groupby(changes, itemgetter(0)):
            collected = self._changes[changelog]
            is_versioned = changelog in self.versioned
            for change in consecutive:
                collected[len(collected) if is_versioned else change[1]] = change

    def discard(self, changelogs: Iterable[TopicPartition]) -> None:
        for changelog in changelogs:
            self._changes.pop(changelog, None)

    async def write(self) -> None:
        """Pass all changes to the producer, and empty the buffer."""
        for (topic, partition), changes in self._changes.items():
            *others, (_, last_key, last_value, last_ms) = changes.values()
            await self._producer.enqueue_all((topic, partition, *change[1:], ()) for change in others)
            await self._producer.enqueue(
                topic,
                last_value,
                key=last_key,
                partition=partition,
                timestamp_ms=last_ms,
                on_delivery=self._on_delivery,
            )
        self._changes.clear()

    def _on_delivery(self, result: RecordMetadata | ApiError) -> None:
        """Record the changelog's new end offset, or the delivery error.

        The error is kept here, because the producer's `flush` does not raise it.
        """
        if isinstance(result, ApiError):
            self.failure = result
        elif result.offset >= 0:
            self.end_offsets[TopicPartition(result.topic, result.partition)] = result.offset + 1
