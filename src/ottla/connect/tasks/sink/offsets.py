"""Tracks a sink's offsets from the time that records are written until they are committed."""

import asyncio
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from itertools import chain
from operator import attrgetter, itemgetter
from typing import Any, Final, NamedTuple

from ottla.client.connecting.cluster import cluster_of
from ottla.client.consumer import Consumer, commit_with_metadata
from ottla.client.consuming.assigned_partitions import committable_positions
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.consumer.record import RawRecord
from ottla.connect.api.errors import explain
from ottla.connect.core.sink_backlog import partition_of
from ottla.connect.tasks.steps import PendingOperations
from ottla.protocol.errors import ApiError, AuthenticationFailed, AuthorizationFailed, FencedInstanceId
from ottla.protocol.ids import TopicPartition

_WRITTEN_BYTES_MAX: Final = 67_108_864
_RECORD_BYTES: Final = 250
"""The estimated memory overhead per record, in addition to its content."""
_KEY = attrgetter("key")
_VALUE = attrgetter("value")
_OFFSET = attrgetter("offset")
_PARTITION: Final = itemgetter(0, 1)


class _Next(NamedTuple):
    """The next offset to consume, and the topic's id. Recreating the topic invalidates the offset."""

    offset: int
    topic_id: bytes | None


class SinkOffsets:
    """Tracks a sink's offsets through three stages: written, flushed, and committed."""

    def __init__(
        self,
        consumer: Consumer[Any, Any],
        steps: PendingOperations,
        with_metadata: Callable[[TopicPartition, int], CommittedOffset],
        timeout_ms: int,
    ) -> None:
        self._with_metadata = with_metadata
        self._consumer = consumer
        self._steps = steps
        self._timeout_ms = timeout_ms
        self._written: dict[TopicPartition, _Next] = {}
        self._unflushed_from: dict[TopicPartition, int] = {}
        self._written_bytes = 0
        self._flushed: dict[TopicPartition, _Next] = {}
        """Flushed but uncommitted offsets. Includes revoked partitions, which may be assigned again."""
        self._followed: dict[TopicPartition, int | None] = {}
        """The consumer's position in each open partition, as `follow_consumer` last saw it."""
        self._given_up: dict[TopicPartition, set[tuple[int, int]]] = {}
        """The offset and timestamp of each record that the task gave up on, kept until a flush covers it."""

    @property
    def is_full(self) -> bool:
        """Whether the sink should flush early.

        This bounds memory, because a sink may buffer all unflushed records.
        """
        return self._written_bytes >= _WRITTEN_BYTES_MAX

    @property
    def needs_flush(self) -> bool:
        return bool(self._written)

    def unflushed(self) -> dict[TopicPartition, range]:
        """Return the offset ranges that have been written but not flushed."""
        return {name: range(self._unflushed_from[name], end.offset) for name, end in self._written.items()}

    def mark_written(self, records: Sequence[RawRecord], positions: Mapping[TopicPartition, int]) -> None:
        """Record that the sink has accepted these records, or that they were deliberately dropped."""
        contents = filter(None, chain(map(_KEY, records), map(_VALUE, records)))
        self._written_bytes += sum(map(len, contents)) + len(records) * _RECORD_BYTES

        first = dict(zip(map(_PARTITION, reversed(records)), map(_OFFSET, reversed(records)), strict=True))
        for partition, offset in positions.items():
            start = min(first[partition], offset)
            self._unflushed_from[partition] = min(start, self._unflushed_from.get(partition, start))
            self._written[partition] = _Next(offset, self._topic_id(partition.topic))
            self._steps.progress.topics.add(partition.topic)

    def mark_dead_lettered(self, records: Iterable[RawRecord]) -> None:
        """Remember dead-lettered records, because the task may have to re-read the records around them."""
        for record in records:
            self._given_up.setdefault(partition_of(record), set()).add((record.offset, record.timestamp))

    def given_up(self, records: Iterable[RawRecord]) -> list[RawRecord]:
        """Return the records in `records` that this task has already given up on."""
        if not self._given_up:
            return []
        return [
            record
            for record in records
            if (record.offset, record.timestamp) in self._given_up.get(partition_of(record), ())
        ]

    def mark_flushed(self) -> None:
        for partition in self._given_up.keys() & self._written.keys():
            end = self._written[partition].offset
            if later := {place for place in self._given_up.pop(partition) if place[0] >= end}:
                self._given_up[partition] = later

        self._flushed |= self._written
        self._written.clear()
        self._unflushed_from.clear()
        self._written_bytes = 0

    def follow_consumer(self, busy: Container[TopicPartition]) -> None:
        """Move the flushed offsets past transaction markers. `busy` partitions have unfinished records.

        A commit at a marker would stop the sink once retention has deleted that marker.
        """
        for partition, position in committable_positions(self._consumer).items():
            if partition in self._followed and partition not in busy and partition not in self._written:
                if self._followed[partition] not in (None, position):
                    self._flushed[partition] = _Next(position, self._topic_id(partition.topic))
                self._followed[partition] = position

    def stop_following(self, partition: TopicPartition) -> None:
        self._followed.pop(partition, None)

    def forget_written(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
        """Forget unflushed records, and return the first unflushed offset in each partition."""
        forgotten = [partition for partition in partitions if self._written.pop(partition, None)]
        return {partition: self._unflushed_from.pop(partition) for partition in forgotten}

    def seek_past_stored(
        self, partitions: Iterable[TopicPartition], stored: Mapping[TopicPartition, int]
    ) -> None:
        """Seek newly assigned partitions past the records that are known to be in the target."""
        for partition in partitions:
            flushed = self._flushed.pop(partition, None)
            position = self._followed[partition] = self._consumer.position(partition)
            if partition in stored:
                flushed = _Next(stored[partition], self._topic_id(partition.topic))
            elif flushed is None or position is None or flushed.offset <= position:
                continue
            if flushed.topic_id == self._topic_id(partition.topic):
                self._consumer.seek(partition, flushed.offset)
                self._flushed[partition] = flushed

    async def commit(self) -> None:
        """Commit the flushed offsets. Raises ApiError only if later commits would fail too."""
        assigned = set(self._consumer.assignment)
        offsets = {
            partition: self._with_metadata(partition, flushed.offset)
            for partition, flushed in self._flushed.items()
            if partition in assigned and flushed.topic_id == self._topic_id(partition.topic)
        }
        if not offsets:
            return

        try:
            async with asyncio.timeout(self._timeout_ms / 1000):
                await commit_with_metadata(self._consumer, offsets)
        except (AuthenticationFailed, AuthorizationFailed, FencedInstanceId):
            raise
        except TimeoutError:
            self._steps.report_nonfatal_error(
                f"The offsets were not committed within offset.flush.timeout.ms={self._timeout_ms}."
            )
        except ApiError as error:
            self._steps.report_nonfatal_error(f"The offsets were not committed: {explain(error)}")
        else:
            for partition, commit in offsets.items():
                flushed = self._flushed.pop(partition)
                assert flushed.offset == commit.offset, "a flushed offset is forgotten only after its commit"

    def _topic_id(self, topic: str) -> bytes | None:
        return cluster_of(self._consumer).view.topic_id(topic)
