"""Members of a consumer group that read, commit and are replaced by new members."""

import asyncio
from collections.abc import Callable, Sequence
from typing import Any, Literal

from ottla.client import RebalanceListener
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import cluster_of
from ottla.client.consumer import Consumer
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.sim.checkers.delivery import DeliveryChecker
from ottla.sim.cluster.group_checker import GROUP, GroupChecker
from ottla.sim.cluster.members import REQUEST_TIMEOUT_S
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.world import SimWorld
from tests.sim.scenarios.cluster.polling import next_record

_MEAN_LIFE_S = 12.0
_COMMIT_SHARE = 0.05


class GroupConsumers:
    """A sequence of members. Each one leaves the group, or just disconnects, before the next one joins."""

    def __init__(
        self,
        name: str,
        settings: Callable[[str], dict[str, Any]],
        group: GroupChecker,
        delivery: DeliveryChecker,
        world: SimWorld,
    ) -> None:
        self._name = name
        self._settings = settings
        self._group = group
        self._delivery = delivery
        self._loop = world.loop
        self._random = world.random
        self._protocol: Literal["classic", "consumer"] = "consumer" if world.seed % 2 else "classic"
        self._members = 0
        self.stopping = False
        """Whether producers have finished."""

    async def run(self) -> None:
        while not self._is_done():
            await self._run_member()

    def _is_done(self) -> bool:
        """Return whether the group has read all acknowledged records."""
        return self.stopping and self._delivery.readable_values() <= self._group.values

    async def _run_member(self) -> None:
        """Run one member for a random time."""
        self._members += 1
        name = f"{self._name}.{self._members}"
        consumer = Consumer(
            [partition.topic for partition in self._group.committed],
            group_id=GROUP,
            auto_offset_reset="earliest",  # retention may overtake the group
            enable_auto_commit=False,
            allow_auto_create_topics=False,
            session_timeout_ms=6_000,
            heartbeat_interval_ms=500,
            max_poll_interval_ms=5_000,
            group_protocol=self._protocol,
            **self._settings(name),
        )
        owned = _OwnedPartitions(name, consumer, self._group, self._delivery)
        consumer.rebalance_listener = owned
        await consumer.start(wait=False)
        ends_s = self._loop.time() + self._random.expovariate(1 / _MEAN_LIFE_S)
        while self._loop.time() < ends_s and not self._is_done():
            await self._read(name, consumer, owned)
        await consumer.close(leave=self._random.random() < 0.5)

    async def _read(self, name: str, consumer: Consumer, owned: "_OwnedPartitions") -> None:
        record = await next_record(consumer, self._delivery)
        if record is None:
            return
        assert record.value is not None, "no tombstones are sent"
        self._group.values.add(record.value)
        partition = TopicPartition(record.topic, record.partition)
        owned.check_read(partition, record.offset)
        self._delivery.consume(name, partition, record.offset, record.value)
        if self._random.random() < _COMMIT_SHARE:
            await self._commit(consumer, partition, record.offset + 1)

    async def _commit(self, consumer: Consumer, partition: TopicPartition, offset: int) -> None:
        """Commit an offset.

        After a retry it is unknown when the commit took effect, so the checker treats the commit as
        unacknowledged.
        """
        write = self._group.committed[partition].write(offset, self._loop.time())
        try:
            await consumer.commit({partition: offset})
        except (ApiError, CallTimedOut):
            return
        if self._loop.time() < write.began_s + REQUEST_TIMEOUT_S:
            write.acknowledged_s = self._loop.time()


class _OwnedPartitions(RebalanceListener):
    """The partitions that the group has assigned to a member. Checks that it reads only these."""

    def __init__(self, name: str, consumer: Consumer, group: GroupChecker, delivery: DeliveryChecker) -> None:
        self._name = name
        self._consumer = consumer
        self._group = group
        self._delivery = delivery
        self._created_s = asyncio.get_running_loop().time()
        self._owned: dict[TopicPartition, None] = {}
        self._resumed: set[TopicPartition] = set()
        """Partitions whose next record must be at the committed offset."""

    async def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
        for partition in partitions:
            self._owned[partition] = None
            self._delivery.reset_position(self._name, partition)
        self._group.record_owner(self._name, self._consumer.group_metadata.generation, self._owned)
        if await self._group.knows_newest_coordinator(cluster_of(self._consumer)):
            self._resumed.update(partitions)

    async def on_partitions_revoked(self, partitions: Sequence[TopicPartition]) -> None:
        for partition in partitions:
            self._owned.pop(partition, None)
            self._resumed.discard(partition)

    async def on_partitions_lost(self, partitions: Sequence[TopicPartition]) -> None:
        await self.on_partitions_revoked(partitions)

    def check_read(self, partition: TopicPartition, offset: int) -> None:
        """Check a record that the member got. Raises Violation."""
        if partition not in self._owned:
            raise Violation(
                Invariant.EXCLUSIVE_ASSIGNMENT, f"{self._name} got {partition}@{offset} after its revocation"
            )
        if partition in self._resumed:
            self._resumed.remove(partition)
            if not 0 < offset <= self._delivery.deleted_below(partition):
                self._group.check_commit(partition, offset or None, self._created_s)
