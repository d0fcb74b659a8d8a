"""Limits how long a source waits for a topic that the sender of a record has chosen."""

import asyncio
from functools import partial
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.connect.api.errors import ConnectError, DataError
from ottla.connect.tasks.steps import PendingOperations
from ottla.protocol.errors import ErrorCode

_PAUSE_S: Final = 0.1
_FIRST_PAUSES: Final = 100
_LATER_PAUSES: Final = 10
_LATER_INTERVAL_S: Final = 60
_CHECKS_BEFORE_DELETED: Final = 10
_MISSING_MAX: Final = 10_000


class SenderTopics:
    """Waits a limited time for the topics that senders choose.

    Kafka responds alike for a topic that it is creating and for a topic that it will never create. So the
    source waits 10 s for the first missing topic. If that topic does not appear, the source waits only once
    per minute, for 1 s, and requests other missing topics without waiting. This lasts until Kafka creates a
    topic again. Time in which no broker responds does not count.
    """

    def __init__(self, cluster: Cluster, steps: PendingOperations) -> None:
        self._cluster = cluster
        self._steps = steps
        self._missing: set[str] = set()
        self._next_wait_s: float | None = None
        """The earliest time of the next wait. None unless Kafka failed to create the last topic."""
        self._found: dict[str, int] = {}
        """For each topic that was once found, the number of later checks in which the topic was missing."""

    async def wait_for(self, topic: str) -> None:
        """Raise DataError if the topic stays missing. The producer reports the other errors of a topic."""
        pauses: int | None = None
        while await self._is_missing(topic):
            if not (pauses := self._pauses_for(topic) if pauses is None else pauses):
                if len(self._missing) >= _MISSING_MAX:
                    self._missing.pop()
                self._missing.add(topic)
                self._cluster.view.topics.pop(topic, None)  # otherwise invented names would fill the memory
                raise DataError("The topic does not exist. Create it, or set the settings topic.creation.*.")
            pauses -= 1
            await asyncio.sleep(_PAUSE_S)
        if pauses is not None or topic in self._missing:
            self._next_wait_s = None
        self._missing.discard(topic)
        self._found[topic] = 0

    def check_deletions(self) -> None:
        """Raise ConnectError if a topic stays deleted, because the producer would wait for it forever."""
        for topic, misses in self._found.items():
            found = self._cluster.view.topics.get(topic)
            is_missing = found is not None and found.error == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            self._found[topic] = misses + 1 if is_missing else 0
            if self._found[topic] >= _CHECKS_BEFORE_DELETED:
                raise ConnectError(
                    f"The topic {topic} was deleted. The next task treats its records as invalid."
                )

    def _pauses_for(self, topic: str) -> int:
        now_s = asyncio.get_running_loop().time()
        due_s = self._next_wait_s
        if topic in self._missing or (due_s is not None and now_s < due_s):
            return 0
        self._next_wait_s = now_s + _LATER_INTERVAL_S
        return _LATER_PAUSES if self._missing else _FIRST_PAUSES

    async def _is_missing(self, topic: str) -> bool:
        refresh = partial(self._cluster.refresh, [topic], create=True)
        found = (await self._steps.of_kafka(f"the topic {topic}", refresh)).topics.get(topic)
        return found is None or found.error == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
