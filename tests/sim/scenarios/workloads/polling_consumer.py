"""A consumer that reads partitions repeatedly from random offsets, and commits its positions."""

import asyncio
from random import Random

from ottla.net.channel import Disconnected
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.offset_commit_request import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from ottla.protocol.wire.messages.offset_fetch_request import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopics,
)
from ottla.sim.history import History
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.client import SimClient
from tests.sim.scenarios.workloads.fetched_records import check_records

_FETCH_VERSION = 12
_COMMIT_VERSION = 9
_COMMITTED_VERSION = 9
_RETURNED_WITHIN_S = 1.0
"""Time in which a waiting fetch must return new records. It is many times the highest network latency."""


class PollingConsumer:
    """Sends fetches that wait for records. Sometimes it seeks back, to read old records again."""

    def __init__(
        self,
        group: str,
        partitions: list[TopicPartition],
        thinned: frozenset[TopicPartition],
        history: History,
        random: Random,
    ) -> None:
        """`thinned` are the compacted partitions, whose offsets may have gaps."""
        self._group = group
        self._partitions = partitions
        self._thinned = thinned
        self._history = history
        self._random = random
        self._client = SimClient(group)
        self._positions = dict.fromkeys(partitions, 0)
        self.stopping = False

    async def run(self) -> None:
        while not self.stopping:
            try:
                await self._round()
                await asyncio.sleep(self._random.expovariate(10))
            except Disconnected:
                await asyncio.sleep(0.05)
        self._client.close()

    async def _round(self) -> None:
        partition = self._random.choice(self._partitions)
        dice = self._random.random()
        if dice < 0.05:
            self._positions[partition] = self._random.choice(
                [0, self._random.randint(0, self._positions[partition])]
            )
        elif dice < 0.25:
            await self._commit(partition)
        elif dice < 0.35:
            await self._check_committed(partition)
        else:
            await self._fetch(partition)

    async def _fetch(self, topic_partition: TopicPartition) -> None:
        offset = self._positions[topic_partition]
        partition = FetchPartition(
            partition=topic_partition.partition,
            fetch_offset=offset,
            partition_max_bytes=self._random.choice([200, 5_000]),
        )
        request = FetchRequest(
            max_wait_ms=self._random.choice([0, 200, 3_000]),
            min_bytes=1,
            max_bytes=10_000,
            session_epoch=-1,
            topics=[FetchTopic(topic=topic_partition.topic, partitions=[partition])],
        )
        response = await self._client.ask(request, _FETCH_VERSION)
        self._check_promptness(topic_partition, offset)
        result = response.responses[0].partitions[0]
        if result.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
            self._positions[topic_partition] = max(0, result.log_start_offset)
        elif result.error_code == ErrorCode.NONE:
            thinned = topic_partition in self._thinned
            self._positions[topic_partition] = check_records(
                self._history, self._group, topic_partition, result, offset, thinned=thinned
            )

    def _check_promptness(self, partition: TopicPartition, offset: int) -> None:
        """Check that the fetch returned when the record was written, not when `max_wait_ms` was over."""
        record = self._history.of(partition).acknowledged.get(offset)
        now_s = asyncio.get_running_loop().time()
        if record is not None and now_s - max(record.at_s, self._client.asked_s) > _RETURNED_WITHIN_S:
            raise Violation(
                Invariant.LIVENESS,
                f"{partition}@{offset} was written at {record.at_s:.3f} s, "
                f"but returned only at {now_s:.3f} s",
            )

    async def _commit(self, topic_partition: TopicPartition) -> None:
        offset = self._positions[topic_partition]
        known = self._history.committed.get((self._group, topic_partition), [0])
        if offset < known[-1]:
            return  # commits must not decrease: `check_commit` relies on it
        partition = OffsetCommitRequestPartition(
            partition_index=topic_partition.partition, committed_offset=offset
        )
        request = OffsetCommitRequest(
            group_id=self._group,
            topics=[OffsetCommitRequestTopic(name=topic_partition.topic, partitions=[partition])],
        )
        response = await self._client.ask(request, _COMMIT_VERSION)
        if response.topics[0].partitions[0].error_code == ErrorCode.NONE:
            self._history.record_commit(self._group, topic_partition, offset)

    async def _check_committed(self, partition: TopicPartition) -> None:
        topic = OffsetFetchRequestTopics(name=partition.topic, partition_indexes=[partition.partition])
        request = OffsetFetchRequest(groups=[OffsetFetchRequestGroup(group_id=self._group, topics=[topic])])
        response = await self._client.ask(request, _COMMITTED_VERSION)
        group = response.groups[0]
        if group.error_code == ErrorCode.NONE and group.topics[0].partitions[0].error_code == ErrorCode.NONE:
            self._history.check_commit(self._group, partition, group.topics[0].partitions[0].committed_offset)
