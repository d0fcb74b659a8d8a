"""Passes replayed dead letters to the processor of a consumer in a group."""

import asyncio
from collections.abc import Sequence
from typing import Protocol

from ottla.client.connecting.cluster import cluster_of
from ottla.client.consuming.assigned_partitions import AssignedPartitions
from ottla.client.consuming.dead_letters import DeadLetters
from ottla.client.core.dead_letter import DeadLetter, ReplayObstacle
from ottla.client.core.health import WaitingRecord
from ottla.client.dead_letters.replays import Replay, ReplayTarget, follow_replays
from ottla.protocol.ids import TopicPartition


class Processor(Protocol):
    """The methods of `ReplayTarget` that a consumer's processor implements."""

    def waiting_records(self) -> Sequence[WaitingRecord]: ...

    def skip(self, partition: TopicPartition, offset: int) -> None: ...

    async def replay(self, replays: Sequence[Replay]) -> None: ...


class GroupReplays(ReplayTarget):
    """The replays for the partitions that are assigned to one consumer."""

    def __init__(
        self, consumer: AssignedPartitions, letters: DeadLetters | None, *, are_refused: bool = False
    ) -> None:
        """`are_refused` says that the handler would store the old offset of a replayed record."""
        self._consumer = consumer
        self._letters = letters
        self._are_refused = are_refused
        self._kept: set[TopicPartition] = set()

    async def follow(self, processor: Processor) -> None:
        """Pass the operator's requests on, until cancelled. They need a group and a dead-letter topic."""
        self._processor = processor
        if self._letters is None or self._letters.reader is None:
            await asyncio.Event().wait()
        else:
            await follow_replays(
                cluster_of(self._consumer).settings, self._letters.topic, self._letters.reader, self
            )

    def owns(self, replay: Replay) -> bool:
        """Return whether the consumer has kept the partition. Another owner may have taken the replay."""
        self._kept.intersection_update(self._consumer.assignment)
        return replay.letter.origin in self._kept

    async def owned(self, origins: set[TopicPartition]) -> set[TopicPartition]:
        self._kept = origins.intersection(self._consumer.assignment)
        return self._kept

    def obstacle(self, letter: DeadLetter) -> ReplayObstacle | None:
        return ReplayObstacle.STORES_OFFSETS if self._are_refused else None

    def waiting_records(self) -> Sequence[WaitingRecord]:
        return self._processor.waiting_records()

    def skip(self, partition: TopicPartition, offset: int) -> None:
        self._processor.skip(partition, offset)

    async def replay(self, replays: Sequence[Replay]) -> None:
        await self._processor.replay(replays)
