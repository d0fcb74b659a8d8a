"""Limits how long a source waits for a topic that was chosen by a record's sender."""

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
    """Waits a limited time for sender-chosen topics to appear.

    Kafka's response is the same whether a topic is still being created or will never be created. The source
    therefore waits 10 s for the first missing topic. If that topic doesn't appear, the source only waits for
    1 s, at most once a minute, and requests any other missing topics without waiting. This continues until
    Kafka creates a topic again. Time during which no broker responds doesn't count.
    """

    def __init__(self, cluster: Cluster, steps: PendingOperations) -> None:
        self._cluster = cluster
        self._steps = steps
        self._missing: set[str] = set()
        self._next_wait_s: float | None = None
        """The earliest time at which to wait again. None unless Kafka failed to create the last topic."""
        self._found: dict[str, int] = {}
        """For each topic that once existed, the number of consecutive checks in which it has been missing."""

    async def wait_for(self, topic: str) -> None:
        """Wait for a topic, or raise DataError if it stays missing. The producer reports other errors."""
        pauses: int | None = None
        while await self._is_missing(topic):
            if pauses is None:
                pauses = self._pauses_for(topic)
            if not pauses:
                if len(self._missing) >= _MISSING_MAX:
                    self._missing.pop()
                self._missing.add(topic)
                self._cluster.view.topics.pop(topic, None)  # don't let made-up names fill up memory
                raise DataError(
                    "The topic does not exist. Create it, or configure the topic.creation.* settings."
                )
            pauses -= 1
            await asyncio.sleep(_PAUSE_S)

        if pauses is not None or topic in self._missing:
            self._next_wait_s = None
        self._missing.discard(topic)
        self._found[topic] = 0

    def check_deletions(self) -> None:
        """Raise ConnectError if a topic stays deleted, because the producer would wait for it forever."""
        for topic, misses in self._found.items():
            metadata = self._cluster.view.topics.get(topic)
            is_missing = metadata is not None and metadata.error == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            self._found[topic] = misses + 1 if is_missing else 0
            if self._found[topic] >= _CHECKS_BEFORE_DELETED:
                raise ConnectError(
                    f"The topic {topic} was deleted. The next task will treat its records as invalid."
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
        metadata = (await self._steps.call_kafka(f"the topic {topic}", refresh)).topics.get(topic)
        return metadata is None or metadata.error == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
