"""Consumers that read all partitions from the beginning, once or repeatedly."""

import asyncio
from collections.abc import Callable
from typing import Any

from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.cluster import cluster_of
from ottla.client.consumer import Consumer
from ottla.client.core.consumer.settings import LATEST
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.sim.checkers.delivery import DeliveryChecker
from tests.sim.scenarios.cluster.ledger_reader import LedgerReader
from tests.sim.scenarios.cluster.polling import next_record

_REST_S = 5.0


class PartitionReader:
    """Reads until `stopping` is set, and then up to the ends of the partitions."""

    def __init__(
        self,
        name: str,
        settings: dict[str, Any],
        partitions: list[TopicPartition],
        delivery: DeliveryChecker,
        pause_s: float = 0.0,
    ) -> None:
        """`settings` are arguments of the consumer. `pause_s` is the time that it needs for each record."""
        self._pause_s = pause_s
        self._name = name
        self._settings = settings
        self._partitions = partitions
        self._delivery = delivery
        self._positions = dict.fromkeys(partitions, 0)
        self.stopping = False
        """Whether producers have finished."""

    async def run(self) -> None:
        # Retention may overtake a slow reader.
        consumer = Consumer(
            (), auto_offset_reset="earliest", allow_auto_create_topics=False, **self._settings
        )
        await consumer.start(wait=False)
        consumer.assign(self._partitions)
        while not self.stopping:
            await self._read(consumer)
            if self._pause_s:
                await asyncio.sleep(self._pause_s)
        ends = await self._ends(consumer)
        while any(self._positions[partition] < end for partition, end in ends.items()):
            await self._read(consumer)
        await consumer.close()

    async def _read(self, consumer: Consumer) -> None:
        record = await next_record(consumer, self._delivery)
        if record is None:
            self._skip_deleted_records()
            return
        assert record.value is not None, "no tombstones are sent"
        partition = TopicPartition(record.topic, record.partition)
        self._positions[partition] = record.offset + 1
        self._delivery.consume(self._name, partition, record.offset, record.value)

    def _skip_deleted_records(self) -> None:
        """Advance over deleted records, which cannot arrive any more."""
        for partition in self._partitions:
            self._positions[partition] = max(
                self._positions[partition], self._delivery.deleted_below(partition)
            )

    async def _ends(self, consumer: Consumer) -> dict[TopicPartition, int]:
        while True:
            found = await find_offsets(cluster_of(consumer), dict.fromkeys(self._partitions, LATEST))
            ends = {
                partition: result.offset
                for partition, result in found.results.items()
                if result.error is ErrorCode.NONE
            }
            if len(ends) == len(self._partitions):
                return ends


class RepeatedReader:
    """Reads all partitions again and again, to fetch old records too."""

    def __init__(self, follower: Callable[[str], PartitionReader | LedgerReader]) -> None:
        self._follower = follower
        self.stopping = False

    async def run(self) -> None:
        turn = 0
        while not self.stopping:
            turn += 1
            reader = self._follower(f"reader-{turn}")
            reader.stopping = True
            await reader.run()
            await asyncio.sleep(_REST_S)
