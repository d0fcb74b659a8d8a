"""Simulates bit rot: flips a bit in a committed batch, then repairs the replica as an operator would.

We only corrupt bytes that Kafka's formats protect with a checksum: a batch's records and most of its header.
Indexes and checkpoints aren't checksummed.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import NamedTuple

from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import HEADER_SIZE
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.checkers.logs import check_log
from ottla.sim.checkers.whole_node import partitions_of
from ottla.sim.cluster.isr_checker import newest_image
from ottla.sim.cluster.members import Members
from ottla.sim.cluster.roles import ORDERS
from ottla.sim.invariants import Violation
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld

_CHECK_INTERVAL_S = 1.0
_LEFT_WITHIN_S = 10


class _Batch(NamedTuple):
    """Where a committed batch is stored on disk."""

    partition: TopicPartition
    path: str
    position: int
    size: int


class BitRot:
    """Corrupts one replica at a time, and only while all other replicas are intact and in sync."""

    def __init__(
        self, world: SimWorld, members: Members, start: Callable[[SimMachine], Awaitable[None]]
    ) -> None:
        self._random = world.random
        self._members = members
        self._start = start

    def corruptible_batches(self, machine: SimMachine) -> list[_Batch]:
        """Return the machine's batches that are replicated on every broker."""
        broker_count = len(self._members.brokers)
        return [
            batch
            for partition in partitions_of(machine.running)
            if partition.topic_partition.topic == ORDERS
            and len(self._isr(partition.topic_partition)) == broker_count
            for batch in _committed(partition)
        ]

    async def corrupt(self, machine: SimMachine) -> TopicPartition:
        """Corrupt a random batch, and return its partition.

        Afterwards, the node either keeps running, or is stopped or killed and then restarted.
        """
        topic_partition, path, position, size = self._random.choice(self.corruptible_batches(machine))
        byte_position = position + self._random.randrange(HEADER_SIZE, size)
        machine.disk.flip(path, byte_position, self._random.randrange(8))

        what_next = self._random.randrange(3)
        if what_next == 1:
            await machine.stop()
        elif what_next == 2:
            machine.kill()

        if machine.node is None:
            await self._start(machine)
        return topic_partition

    async def repair(self, machine: SimMachine, topic_partition: TopicPartition) -> None:
        """Stop the node, delete the corrupt replica, and restart the node so that it replicates again."""
        directory = machine.config.log_dirs[0]
        while not _has_valid_log(machine, topic_partition):
            if len(self._isr(topic_partition)) > 1 and await self._stop(machine, topic_partition):
                machine.disk.remove_tree(f"{directory}/{topic_partition.topic}-{topic_partition.partition}")
                machine.disk.sync_dir(directory)
            await asyncio.sleep(_CHECK_INTERVAL_S)
            if machine.node is None:
                await self._start(machine)

        machine.disk.is_corrupted = False

    async def _stop(self, machine: SimMachine, topic_partition: TopicPartition) -> bool:
        """Stop the node, and return whether the partition's ISR continues without that node."""
        await machine.stop()
        for _ in range(_LEFT_WITHIN_S):
            isr = self._isr(topic_partition)
            if isr and machine.config.node_id not in isr:
                return True
            await asyncio.sleep(_CHECK_INTERVAL_S)
        return False

    def _isr(self, topic_partition: TopicPartition) -> tuple[int, ...]:
        """Return the ISR according to the active controller, or () if there is no active controller."""
        image = newest_image(self._members.controllers)
        topic = None if image is None else image.topics.by_name(topic_partition.topic)
        return () if topic is None else topic.partitions[topic_partition.partition].isr


def _committed(partition: Partition) -> list[_Batch]:
    return [
        _Batch(partition.topic_partition, segment.file.path, position, header.size)
        for segment in partition.log.segments
        for position, header in segment.batches_from(0)
        if header.last_offset < partition.high_watermark
    ]


def _has_valid_log(machine: SimMachine, topic_partition: TopicPartition) -> bool:
    """Return whether the replica's log is valid, or the broker no longer has the replica."""
    partition = partitions_of(machine.running).find(*topic_partition)
    try:
        if partition is not None:
            check_log(partition.log)
    except Violation:
        return False
    return True
