"""Writes transactions and their markers directly to a partition of the node, without a coordinator."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from random import Random

from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.control import build_end_transaction
from ottla.protocol.records.records import Record
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.log.producers.entry import NO_OFFSET
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.partitions.partition import ALL_IN_SYNC, Partition
from ottla.sim.history import History

_FIRST_PRODUCER_ID = 1_000_000
_COORDINATOR_EPOCH = 1


class TransactionWriter:
    """Simulates a sequence of transactional producers, each of which writes one transaction."""

    def __init__(
        self,
        topic_partition: TopicPartition,
        find: Callable[[TopicPartition], Partition | None],
        history: History,
        random: Random,
        clock: Clock,
    ) -> None:
        self._name = topic_partition
        self._find = find
        self._history = history
        self._random = random
        self._clock = clock
        self._producer_id = _FIRST_PRODUCER_ID + topic_partition.partition
        self._transaction = 0
        self.stopping = False

    async def run(self) -> None:
        while not self.stopping:
            partition = self._find(self._name)
            if partition is not None and partition.leader is not None:
                try:
                    await self._transact(partition)
                except (OSError, AppendRefused):
                    self._producer_id += 100  # the result is unclear: continue with another producer
            await asyncio.sleep(self._random.expovariate(3))
        self._end_open(self._find(self._name))

    async def _transact(self, partition: Partition) -> None:
        self._end_open(partition)
        self._transaction += 1
        self._producer_id += 100
        # The first marker ends a transaction that has records only in other partitions.
        self._append_marker(partition, self._producer_id, _COORDINATOR_EPOCH, committed=True)
        sequence = 0
        for _ in range(self._random.randint(1, 3)):
            if not self._leads(partition):
                return
            sequence += self._write(partition, sequence)
            await asyncio.sleep(self._random.expovariate(5))
        if not self._leads(partition):
            return
        with suppress(AppendRefused):  # a late marker of an earlier coordinator, which must be refused
            self._append_marker(partition, self._producer_id, _COORDINATOR_EPOCH - 1, committed=True)
        if self._random.random() < 0.9:
            self._end(partition, self._producer_id, committed=self._random.random() < 0.6)

    def _leads(self, partition: Partition) -> bool:
        """Return whether the same node process still leads the partition."""
        return self._find(self._name) is partition and partition.leader is not None

    def _write(self, partition: Partition, sequence: int) -> int:
        now = self._clock.now()
        values = [f"{self._producer_id}-{sequence + n}".encode() for n in range(self._random.randint(1, 3))]
        batch = build_batch(
            [Record(n, now.wall_ms, None, value) for n, value in enumerate(values)],
            producer_id=self._producer_id,
            producer_epoch=0,
            base_sequence=sequence,
            transactional=True,
        )
        partition.append(batch, now, Origin.CLIENT, ALL_IN_SYNC)
        return len(values)

    def _end_open(self, partition: Partition | None) -> None:
        """Abort the transactions that an earlier node process left open."""
        if partition is None or partition.leader is None:
            return
        for producer in partition.log.producers():
            if producer.transaction_start != NO_OFFSET:
                self._end(partition, producer.producer_id, committed=False)

    def _end(self, partition: Partition, producer_id: int, *, committed: bool) -> None:
        offset = self._append_marker(partition, producer_id, _COORDINATOR_EPOCH, committed=committed)
        self._history.decided[producer_id] = (committed, offset)

    def _append_marker(
        self, partition: Partition, producer_id: int, coordinator_epoch: int, *, committed: bool
    ) -> int:
        """Return the offset of the marker. Raises AppendRefused."""
        now = self._clock.now()
        marker = build_end_transaction(
            committed,
            producer_id=producer_id,
            producer_epoch=0,
            coordinator_epoch=coordinator_epoch,
            timestamp=now.wall_ms,
        )
        return partition.append(marker, now, Origin.COORDINATOR, ALL_IN_SYNC).first_offset
