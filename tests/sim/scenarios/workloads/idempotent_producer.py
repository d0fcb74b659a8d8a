"""An idempotent producer that resends its batches in the same order until they are acknowledged."""

import asyncio
from dataclasses import dataclass
from random import Random
from typing import Any

from ottla.net.channel import Disconnected
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.compression import Codec
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.server.runtime.loop.clock import Clock
from ottla.sim.history import Acknowledged, History
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.client import SimClient

_BY_NAME_VERSION = 12
_RETRIABLE = frozenset(
    {
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode.KAFKA_STORAGE_ERROR,
        ErrorCode.REQUEST_TIMED_OUT,
        ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    }
)
_STATE_LOST = frozenset({ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, ErrorCode.UNKNOWN_PRODUCER_ID})
Content = tuple[bytes, bytes | None]


@dataclass(slots=True)
class _Batch:
    """A batch that was not acknowledged yet."""

    partition: TopicPartition
    content: list[Content]
    sequence: int
    power_cuts: int
    """Number of power losses so far when the previous batch was acknowledged."""
    data: bytes


class IdempotentProducer:
    """Sends unique values, one or several requests at a time."""

    def __init__(
        self, name: str, partitions: list[TopicPartition], history: History, random: Random, clock: Clock
    ) -> None:
        self._name = name
        self._partitions = partitions
        self._history = history
        self._random = random
        self._clock = clock
        self._client = SimClient(name)
        self._producer_id = -1
        self._next: dict[TopicPartition, tuple[int, int]] = {}
        """Next sequence by partition, and the number of power losses at the last acknowledgement."""
        self._written = 0
        self.stopping = False

    async def run(self) -> None:
        await self._start_over()
        while not self.stopping:
            await self._write(self._requests())
            await asyncio.sleep(self._random.expovariate(20))
        self._client.close()

    def content(self) -> Content:
        """Return key and value of the next record."""
        self._written += 1
        value = f"{self._name}-{self._written}-".encode() + self._random.randbytes(
            self._random.randrange(400)
        )
        return value[:8], value

    async def _start_over(self) -> None:
        """Get a new producer id, at the start and after the broker has lost the state of the old one."""
        while True:
            request = InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=60_000)
            response = await self._client.ask_until_answered(request)
            if response.error_code == ErrorCode.NONE:
                break
            if response.error_code not in _RETRIABLE:
                raise Violation(
                    Invariant.NO_UNEXPECTED_ERRORS, f"no producer id: {ErrorCode(response.error_code).name}"
                )
            await asyncio.sleep(0.1)
        self._producer_id = response.producer_id
        self._next = {}

    def _requests(self) -> list[list[_Batch]]:
        """Create one request with one batch, one for several partitions, or several in flight at once."""
        dice = self._random.random()
        if dice < 0.6:
            return [[self._batch(self._random.choice(self._partitions))]]
        if dice < 0.8:
            return [[self._batch(partition) for partition in self._random.sample(self._partitions, 2)]]
        partition = self._random.choice(self._partitions)
        return [[self._batch(partition)] for _ in range(self._random.randint(2, 4))]

    async def _write(self, requests: list[list[_Batch]]) -> None:
        """Send until every batch is acknowledged, or until the node has lost this producer's state."""
        while requests:
            try:
                messages = [_request(batches) for batches in requests]
                responses = await self._client.ask_all(messages, _BY_NAME_VERSION)
            except Disconnected:
                await asyncio.sleep(0.05)
                continue
            left = [self._unanswered(*pair) for pair in zip(requests, responses, strict=True)]
            lost = next((batch for _, lost in left for batch in lost), None)
            if lost is not None and all(not waiting for waiting, _ in left):
                self._check_loss(lost)
                await self._start_over()
                return
            requests = [[*waiting, *lost] for waiting, lost in left if waiting or lost]
            if requests:
                await asyncio.sleep(0.05)

    def _unanswered(self, batches: list[_Batch], response: Any) -> tuple[list[_Batch], list[_Batch]]:
        """Return the batches to send again, and those refused because the node lost the producer's state."""
        results = {
            (topic.name, result.index): result
            for topic in response.responses
            for result in topic.partition_responses
        }
        waiting = []
        lost = []
        for batch in batches:
            result = results[batch.partition]
            error = ErrorCode(result.error_code)
            if error is ErrorCode.NONE:
                self._acknowledged(batch, result.base_offset)
            elif error in _STATE_LOST:
                lost.append(batch)
            elif error in _RETRIABLE:
                waiting.append(batch)
            else:
                raise Violation(
                    Invariant.NO_UNEXPECTED_ERRORS,
                    f"a valid batch for {batch.partition} was refused "
                    f"with {error.name}: {result.error_message}",
                )
        return waiting, lost

    def _check_loss(self, batch: _Batch) -> None:
        """Check that the node lost the producer's state by a power loss, and not otherwise."""
        if batch.sequence > 0 and batch.power_cuts == self._history.power_cuts:
            raise Violation(
                Invariant.IDEMPOTENCE,
                f"{batch.partition} has lost the producer's batches before sequence {batch.sequence}",
            )

    def _acknowledged(self, batch: _Batch, base_offset: int) -> None:
        sequence, _ = self._next[batch.partition]
        self._next[batch.partition] = sequence, self._history.power_cuts
        for index, (key, value) in enumerate(batch.content):
            record = Acknowledged(key, value, asyncio.get_running_loop().time())
            self._history.acknowledge(batch.partition, base_offset + index, record)

    def _batch(self, partition: TopicPartition) -> _Batch:
        content = [self.content() for _ in range(self._random.randint(1, 5))]
        sequence, power_cuts = self._next.get(partition, (0, self._history.power_cuts))
        self._next[partition] = sequence + len(content), power_cuts
        now_ms = self._clock.now().wall_ms
        data = build_batch(
            [Record(index, now_ms, key, value) for index, (key, value) in enumerate(content)],
            leader_epoch=-1,
            compression=self._random.choice([Codec.NONE, Codec.NONE, Codec.GZIP, Codec.LZ4]),
            producer_id=self._producer_id,
            producer_epoch=0,
            base_sequence=sequence,
        )
        return _Batch(partition, content, sequence, power_cuts, bytes(data))


def _request(batches: list[_Batch]) -> ProduceRequest:
    topics: dict[str, list[PartitionProduceData]] = {}
    for batch in batches:
        data = PartitionProduceData(index=batch.partition.partition, records=batch.data)
        topics.setdefault(batch.partition.topic, []).append(data)
    topic_data = [TopicProduceData(name=name, partition_data=data) for name, data in topics.items()]
    return ProduceRequest(acks=-1, timeout_ms=5_000, topic_data=topic_data)
