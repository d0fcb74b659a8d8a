"""Clients that are relevant only to tiered topics."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from random import Random
from typing import Final

from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import cluster_of
from ottla.client.consumer import Consumer
from ottla.client.core.admin.reassignments import alter_log_dirs
from ottla.client.core.consumer.fetcher import OffsetOutOfRange
from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.sim.checkers.delivery import DeliveryChecker
from ottla.sim.cluster.members import Members
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.cluster.polling import end_offset, next_record

_MEAN_PAUSE_S: Final = 0.5
_MEAN_MOVE_PAUSE_S: Final = 1.0


class HistoryReader:
    """Reads records at random offsets, and then finds them by their timestamps. It never resets an offset."""

    def __init__(
        self,
        members: Members,
        partitions: Sequence[TopicPartition],
        delivery: DeliveryChecker,
        random: Random,
    ) -> None:
        self._members = members
        self._partitions = partitions
        self._delivery = delivery
        self._random = random
        self.stopping = False

    async def run(self) -> None:
        consumer = Consumer((), auto_offset_reset="none", **self._members.settings("historian"))
        await consumer.start(wait=False)
        while not self.stopping:
            await asyncio.sleep(self._random.expovariate(1 / _MEAN_PAUSE_S))
            partition = self._random.choice(self._partitions)
            end = await end_offset(consumer, partition)
            start = self._delivery.deleted_below(partition)
            if start < end:
                offset = self._random.choice([start, self._random.randrange(start, end)])
                if record := await self._read(consumer, partition, offset):
                    await self._find_by_time(consumer, partition, record)
        await consumer.close()

    async def _read(self, consumer: Consumer, partition: TopicPartition, offset: int) -> RawRecord | None:
        """Return the record at `offset`, or None if it has been deleted."""
        consumer.assign([partition])
        consumer.seek(partition, offset)
        while offset >= self._delivery.deleted_below(partition):
            try:
                record = await next_record(consumer, self._delivery)
            except (ApiError, OffsetOutOfRange) as error:
                if offset < self._delivery.deleted_below(partition):
                    break
                raise Violation(Invariant.COMPLETE_HISTORY, f"{partition}@{offset}: {error!r}") from error
            if record is not None:
                self._delivery.positions["historian", partition] = offset
                self._delivery.consume("historian", partition, record.offset, record.value or b"")
                return record
        return None

    async def _find_by_time(self, consumer: Consumer, partition: TopicPartition, record: RawRecord) -> None:
        found = (await find_offsets(cluster_of(consumer), {partition: record.timestamp})).results.get(
            partition
        )
        is_kept = record.offset >= self._delivery.deleted_below(partition)
        if is_kept and found and found.error is ErrorCode.NONE and not 0 <= found.offset <= record.offset:
            raise Violation(
                Invariant.COMPLETE_HISTORY,
                f"the timestamp of {partition}@{record.offset} is first found at {found.offset}",
            )


class DirectoryMover:
    """Moves replicas between the log directories of their brokers."""

    def __init__(self, members: Members, partitions: Sequence[TopicPartition], random: Random) -> None:
        self._members = members
        self._partitions = partitions
        self._random = random
        self.stopping = False

    async def run(self) -> None:
        random = self._random
        cluster = self._members.connect("mover")
        while not self.stopping:
            await asyncio.sleep(random.expovariate(1 / _MEAN_MOVE_PAUSE_S))
            config = random.choice(self._members.brokers).config
            move = {random.choice(self._partitions): random.choice(config.log_dirs)}
            with suppress(ApiError, CallTimedOut):
                await cluster.call(alter_log_dirs(config.node_id, move))
        await cluster.close()
