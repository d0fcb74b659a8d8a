"""Passes replayed dead letters to a group consumer's processor."""

import asyncio
from collections.abc import Iterable, Sequence
from typing import Protocol

from ottla.client.connecting.cluster import cluster_of
from ottla.client.consuming.assigned_partitions import AssignedPartitions
from ottla.client.consuming.dead_letters import DeadLetters
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.dead_letter import DeadLetter, ReplayObstacle
from ottla.client.core.health import WaitingRecord
from ottla.client.dead_letters.replays import ReplayTarget, follow_requests
from ottla.client.dead_letters.requests import OperatorRequests, Replay, place_of
from ottla.protocol.ids import TopicPartition


class Processor(Protocol):
    """The `ReplayTarget` methods that a consumer's processor implements."""

    def waiting_records(self) -> Sequence[WaitingRecord]: ...

    def skip(self, partition: TopicPartition, offset: int) -> None: ...

    async def replay(self, replays: Sequence[Replay]) -> None: ...

    def waiting_replays(self) -> Iterable[RawRecord]: ...


class GroupReplays(ReplayTarget):
    """Receives the replays for the partitions that are assigned to one consumer."""

    def __init__(
        self, consumer: AssignedPartitions, letters: DeadLetters | None, *, are_refused: bool = False
    ) -> None:
        """Create a replay target for one consumer.

        Set `are_refused` if the handler stores offsets, because a replay would make it store an old offset.
        """
        self._consumer = consumer
        self._letters = letters
        self._are_refused = are_refused
        self.requests = OperatorRequests()

    async def follow(self, processor: Processor) -> None:
        """Forward operator requests to `processor` until cancelled.

        Requests need both a group and a dead-letter topic. If either is missing, this just waits.
        """
        self._processor = processor
        if self._letters is None or self._letters.reader is None:
            await asyncio.Event().wait()
        else:
            await follow_requests(
                cluster_of(self._consumer).settings, self._letters.topic, self._letters.reader, self
            )

    async def wait_until_loaded(self) -> None:
        """Wait until the consumer knows which records it must skip."""
        if self._letters is not None and self._letters.reader is not None:
            await self.requests.first_reads[self._letters.topic].wait()

    async def confirm(self, record: RawRecord) -> bool:
        """Refresh a replay's state, and return False if the state can't be read right now.

        This is called before each attempt.
        """
        return await self.requests.replays[place_of(record)].read_state()

    def owns(self, record: RawRecord) -> bool:
        """Return whether a replay is still open and its partition is still assigned to this consumer."""
        replay = self.requests.replays[place_of(record)]
        return replay.is_open and (record.topic, record.partition) in self._consumer.assignment

    async def owned(self, origins: set[TopicPartition]) -> set[TopicPartition]:
        return origins.intersection(self._consumer.assignment)

    def obstacle(self, letter: DeadLetter) -> ReplayObstacle | None:
        return ReplayObstacle.STORES_OFFSETS if self._are_refused else None

    def waiting_records(self) -> Sequence[WaitingRecord]:
        return self._processor.waiting_records()

    def skip(self, partition: TopicPartition, offset: int) -> None:
        self._processor.skip(partition, offset)

    async def replay(self, replays: Sequence[Replay]) -> None:
        await self._processor.replay(replays)

    def waiting_replays(self) -> Iterable[RawRecord]:
        return self._processor.waiting_replays()
