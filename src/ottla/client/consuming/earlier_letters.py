"""Finds the records that are dead letters already, for a consumer that stores its own offsets.

A handler stores no offset for a record that fails. If that is the newest record of its partition, the next
start reads it again. It would then be handled twice: by that start, and by the replay of its dead letter.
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
    """The dead letters of one reader, from its stored offsets on."""

    def __init__(self) -> None:
        self._starts: dict[TopicPartition, int] = {}
        self._origins: set[tuple[TopicPartition, int | None, int | None]] | None = None
        """The partition, offset and timestamp of each record. The timestamp tells recreated topics apart."""
        self._reading = asyncio.Lock()

    def start_at(self, offsets: Mapping[TopicPartition, int]) -> None:
        """Called with the stored offsets of new partitions, whose last owner may have written letters."""
        self._starts = self._starts | dict(offsets)
        self._origins = None

    async def cover(self, record: RawRecord, cluster: Cluster, topic: str, reader: str) -> bool:
        """Return whether `topic` has a dead letter of this reader for `record`. Raises KafkaError."""
        async with self._reading:
            while self._origins is None:
                starts = self._starts
                origins = set()
                with suppress(AuthorizationFailed):  # such a reader gets no replays either
                    origins = {
                        (letter.origin, letter.number("offset"), letter.number("timestamp"))
                        async for letter in _letters(cluster, topic)
                        if letter.reader == reader
                        and (letter.number("offset") or 0) >= starts.get(letter.origin, 0)
                    }
                if starts is self._starts:
                    self._origins = origins
            return (partition_of(record), record.offset, record.timestamp) in self._origins


async def _letters(cluster: Cluster, topic: str) -> AsyncIterator[DeadLetter]:
    found = await find_topic(cluster, topic)
    for partition in found.partitions if found else ():
        offset = 0
        end = None
        while end is None or offset < end:
            fetched = await fetch(cluster, TopicPartition(topic, partition), offset)
            for record in fetched.records:
                yield DeadLetter(record)
            offset = fetched.next_offset
            end = fetched.last_stable_offset if end is None else min(end, fetched.last_stable_offset)
