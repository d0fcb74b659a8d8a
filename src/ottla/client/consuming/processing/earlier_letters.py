"""Finds records that were already dead-lettered, for a consumer that stores its own offsets.

A handler doesn't store the offset of a record that fails. If that record is the newest in its partition, the
consumer reads it again after a restart. Without this check it would be handled twice: once after the restart,
and once when its dead letter is replayed.
"""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import suppress

from ottla.client.connecting.cluster import Cluster
from ottla.client.consuming.record_queue import partition_of
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.dead_letter import DeadLetter
from ottla.client.dead_letters.fetching import fetch, find_topic
from ottla.protocol.errors import AuthorizationFailed
from ottla.protocol.ids import TopicPartition


class EarlierLetters:
    """One reader's dead letters for the records at or after its stored offsets."""

    def __init__(self) -> None:
        self._starts: dict[TopicPartition, int] = {}
        self._origins: set[tuple[TopicPartition, int | None, int | None]] | None = None
        """The partition, offset and timestamp of each original record. The timestamp distinguishes a
        recreated topic from its predecessor."""
        self._reading = asyncio.Lock()

    def set_start_offsets(self, offsets: Mapping[TopicPartition, int]) -> None:
        """Note the stored offsets of newly assigned partitions.

        The previous owner of these partitions may have written dead letters.
        """
        self._starts = self._starts | dict(offsets)
        self._origins = None

    async def cover(self, record: RawRecord, cluster: Cluster, topic: str, reader: str) -> bool:
        """Return whether this reader already dead-lettered `record` to `topic`. Raises KafkaError."""
        async with self._reading:
            while self._origins is None:
                starts = self._starts
                origins = set()
                # A reader without access to the topic can't receive replays either.
                with suppress(AuthorizationFailed):
                    origins = {
                        (letter.origin, letter.number("offset"), letter.number("timestamp"))
                        async for letter in _read_letters(cluster, topic)
                        if letter.reader == reader
                        and (letter.number("offset") or 0) >= starts.get(letter.origin, 0)
                    }
                if starts is self._starts:
                    self._origins = origins
            return (partition_of(record), record.offset, record.timestamp) in self._origins


async def _read_letters(cluster: Cluster, topic: str) -> AsyncIterator[DeadLetter]:
    description = await find_topic(cluster, topic)
    for partition in description.partitions if description else ():
        offset = 0
        end = None
        while end is None or offset < end:
            fetched = await fetch(cluster, TopicPartition(topic, partition), offset)
            for record in fetched.records:
                yield DeadLetter(record)
            offset = fetched.next_offset
            end = fetched.last_stable_offset if end is None else min(end, fetched.last_stable_offset)
