"""A consumer with an incremental fetch session (KIP-227)."""

import asyncio
from random import Random
from typing import Any

from ottla.net.channel import Disconnected
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.sim.history import History
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.client import SimClient
from tests.sim.scenarios.workloads.fetched_records import check_records

_FETCH_VERSION = 12
_NO_SESSION = 0
_FIRST_EPOCH = 0


class FetchSessionConsumer:
    """Reads several partitions. After a disconnection it opens a new session without closing the old one."""

    def __init__(self, name: str, partitions: list[TopicPartition], history: History, random: Random) -> None:
        self._name = name
        self._history = history
        self._random = random
        self._client = SimClient(name)
        self._positions = dict.fromkeys(partitions, 0)
        self._session = _NO_SESSION
        self._epoch = _FIRST_EPOCH
        self._known: dict[TopicPartition, int] = {}
        """Fetch offsets that the broker's session has."""
        self.stopping = False

    async def run(self) -> None:
        while not self.stopping:
            try:
                await self._fetch()
                await asyncio.sleep(self._random.expovariate(5))
            except Disconnected:
                self._start_over()
                await asyncio.sleep(0.05)
        self._client.close()

    def _start_over(self) -> None:
        self._session = _NO_SESSION
        self._epoch = _FIRST_EPOCH
        self._known = {}

    async def _fetch(self) -> None:
        if self._random.random() < 0.05:
            self._start_over()
        changed = {
            partition: at for partition, at in self._positions.items() if self._known.get(partition) != at
        }
        request = FetchRequest(
            max_wait_ms=self._random.choice([0, 500, 10_000]),
            min_bytes=1,
            max_bytes=3_000,
            session_id=self._session,
            session_epoch=self._epoch,
            topics=[_topic(partition, at) for partition, at in changed.items()],
        )
        asked_s = asyncio.get_running_loop().time()
        response = await self._client.ask(request, _FETCH_VERSION)
        if response.error_code != ErrorCode.NONE:
            return self._start_over()
        self._check_empty_response(response, asked_s)
        if response.session_id == _NO_SESSION:
            self._start_over()  # the broker's session cache is full
        else:
            self._known = dict(self._positions)
            self._session = response.session_id
            self._epoch = self._epoch + 1
        for topic in response.responses:
            for result in topic.partitions:
                self._take(TopicPartition(topic.topic, result.partition_index), result)
        return None

    def _take(self, partition: TopicPartition, result: Any) -> None:
        if result.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
            self._positions[partition] = 0 if self._positions[partition] else max(0, result.log_start_offset)
        elif result.error_code == ErrorCode.NONE:
            at = self._positions[partition]
            self._positions[partition] = check_records(self._history, self._name, partition, result, at)

    def _check_empty_response(self, response: Any, asked_s: float) -> None:
        """Check that the response is empty only if no partition had new records."""
        if any(
            result.records or result.error_code for topic in response.responses for result in topic.partitions
        ):
            return
        for partition, at in self._positions.items():
            record = self._history.of(partition).acknowledged.get(at)
            if record is not None and record.at_s < asked_s:
                raise Violation(
                    Invariant.LIVENESS,
                    f"{partition}@{at} was written, but fetch session {self._session} returned nothing",
                )


def _topic(topic_partition: TopicPartition, offset: int) -> FetchTopic:
    partition = FetchPartition(
        partition=topic_partition.partition, fetch_offset=offset, partition_max_bytes=1_000
    )
    return FetchTopic(topic=topic_partition.topic, partitions=[partition])
