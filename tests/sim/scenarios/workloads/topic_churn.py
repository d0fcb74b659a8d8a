"""A client that creates and deletes topics."""

import asyncio
from random import Random

from ottla.net.channel import Disconnected
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest, DeleteTopicState
from ottla.sim.history import History
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.client import SimClient

_KEPT = 3


class TopicChurn:
    """Creates topics with new names, and deletes the oldest ones."""

    def __init__(self, history: History, random: Random) -> None:
        self._history = history
        self._random = random
        self._client = SimClient("churner")
        self._made: list[str] = []
        self._number = 0
        self.stopping = False

    async def run(self) -> None:
        while not self.stopping:
            try:
                if len(self._made) > _KEPT:
                    await self._delete(self._made[0])
                else:
                    await self._create()
                await asyncio.sleep(self._random.expovariate(0.7))
            except Disconnected:
                await asyncio.sleep(0.1)
        self._client.close()

    async def _create(self) -> None:
        self._number += 1
        name = f"churn-{self._number}"
        partitions = self._random.randint(1, 2)
        topic = CreatableTopic(name=name, num_partitions=partitions, replication_factor=1)
        response = await self._client.ask(CreateTopicsRequest(topics=[topic], timeout_ms=10_000))
        if response.topics[0].error_code == ErrorCode.NONE:
            self._history.topics[name] = partitions
            self._made.append(name)

    async def _delete(self, name: str) -> None:
        self._history.topics.pop(name, None)  # until the response arrives, it may exist or not
        request = DeleteTopicsRequest(topics=[DeleteTopicState(name=name)], timeout_ms=10_000)
        error = ErrorCode((await self._client.ask(request)).responses[0].error_code)
        if error in (ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION):
            self._made.remove(name)
            self._history.deleted[name] = None
        elif error not in (ErrorCode.NOT_CONTROLLER, ErrorCode.REQUEST_TIMED_OUT):
            raise Violation(Invariant.METADATA_CONSISTENCY, f"topic {name} cannot be deleted: {error.name}")
