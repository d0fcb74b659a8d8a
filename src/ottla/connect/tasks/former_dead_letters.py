"""Replays the dead letters that a source left in its default topic before that default changed.

An MLLP source's default is `TOPIC.failed` without transformations, and `dlq.CONNECTOR` with them.
"""

import asyncio
from collections.abc import Container, Sequence
from typing import Final, Protocol, runtime_checkable

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.dead_letter import DeadLetter, ReplayObstacle
from ottla.client.core.outages import is_kafka_outage
from ottla.client.core.settings import ClientSettings
from ottla.client.dead_letters.fetching import find_topic
from ottla.client.dead_letters.replays import ReplayTarget, follow_requests
from ottla.client.dead_letters.requests import OperatorRequests, Replay
from ottla.client.runtime.closing import closing
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition

_RETRY_S: Final = 1


@runtime_checkable
class HasFormerDeadLetters(Protocol):
    """A source whose default dead-letter topic depends on its other settings."""

    @property
    def only_topic(self) -> str: ...

    @property
    def former_dead_letter_topic(self) -> str: ...


class FormerDeadLetters(ReplayTarget):
    """Passes the former topic's replays to the task. It has its own requests, because their ids can clash."""

    def __init__(self, source: HasFormerDeadLetters, task: ReplayTarget) -> None:
        self.requests = OperatorRequests()
        self._source = source
        self._task = task

    async def follow(self, settings: ClientSettings, reader: str) -> None:
        """Deliver replays until cancelled. Return at once if the topic doesn't exist or is forbidden."""
        topic = self._source.former_dead_letter_topic
        if await _exists(settings, topic):
            await follow_requests(settings, topic, reader, self)

    async def owned(self, origins: set[TopicPartition]) -> Container[TopicPartition]:
        return await self._task.owned(origins)

    def obstacle(self, letter: DeadLetter) -> ReplayObstacle | None:
        # The topic shares the output's prefix, so any producer of the output can forge a dead letter.
        is_own = letter.origin.topic == self._source.only_topic
        return self._task.obstacle(letter) if is_own else ReplayObstacle.OTHER_TOPIC

    async def replay(self, replays: Sequence[Replay]) -> None:
        await self._task.replay(replays)


async def _exists(settings: ClientSettings, topic: str) -> bool:
    cluster = Cluster(settings.addresses, settings, lambda _: None)
    async with closing(cluster.close):
        while True:
            try:
                return await find_topic(cluster, topic) is not None
            except KafkaError as error:
                if not is_kafka_outage(error):
                    return False
            await asyncio.sleep(_RETRY_S)
