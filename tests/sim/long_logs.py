"""Builds logs with many small batches in a simulated cluster, and defines the operations that must read them
in steps."""

import asyncio
import itertools
from collections.abc import Callable
from typing import Any

from ottla.client.core.admin.configs import alter_configs
from ottla.client.core.admin.reassignments import alter_log_dirs
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.ids import LeaderEpoch, TopicPartition
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.control import build_end_transaction
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from ottla.server.config.defaults import WITHOUT_FSYNC
from ottla.server.core.groups.records import encode_record
from ottla.server.core.log.batches.origin import Origin
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.checkers.whole_node import partitions_of
from ottla.sim.machine import SimMachine
from tests.server.core.groups.test_overwritten_offsets import commit
from tests.sim.small_cluster import SmallCluster

SETTINGS = {
    **WITHOUT_FSYNC,  # `fill` appends thousands of batches in one step, and none should wait
    "log.dirs": "/one,/two",
    "log.retention.ms": "-1",
    "log.retention.check.interval.ms": "500",
    "log.cleaner.backoff.ms": "500",
}
_IMPORTED_MS = 1_000
_NEWEST_MS = 2_000


async def until(condition: Callable[[], object]) -> None:
    """Wait in virtual time. Raises TimeoutError."""
    async with asyncio.timeout(300):
        while not condition():
            await asyncio.sleep(0.05)


def a_commit(offset: int, timestamp: int = _IMPORTED_MS, **producer: Any) -> bytearray:
    """Return a batch in which the group `g` commits `offset`. All such batches have the same key."""
    return build_batch([Record(0, timestamp, *encode_record(commit(offset)))], **producer)


class LongLog:
    """One broker's replica of a partition."""

    def __init__(self, cluster: SmallCluster, broker: SimMachine, name: TopicPartition) -> None:
        self.cluster = cluster
        self.broker = broker
        self.name = name
        self.record_offsets: list[int] = []
        self._sequences = itertools.count()
        partition = partitions_of(broker.running).find(*name)
        assert partition is not None
        self.partition: Partition = partition
        self.other_directory = "/two" if partition.log.directory.startswith("/one") else "/one"

    def append(self, batch: bytearray) -> None:
        self.partition.append(batch, partitions_of(self.broker.running).now(), Origin.COORDINATOR, 1)

    def append_transactions(self, count: int) -> None:
        """Append transactions with one record each, and abort every tenth. The time index doesn't grow."""
        for number in range(count):
            producer: dict[str, Any] = {"producer_id": 7, "producer_epoch": 0}
            self.record_offsets.append(self.partition.log.log_end_offset)
            self.append(a_commit(number, transactional=True, base_sequence=next(self._sequences), **producer))
            self.append(build_end_transaction(number % 10 > 0, coordinator_epoch=0, timestamp=0, **producer))

    def fill(self, transactions: int) -> None:
        """Write a segment that ends with the newest record, which commits its own offset."""
        self.append_transactions(transactions)
        newest = self.partition.log.log_end_offset
        self.append(a_commit(newest, _NEWEST_MS))
        self.record_offsets.append(newest)
        self.roll()

    def bump_epoch(self, epoch: int) -> None:
        """Append a marker, which changes the producer's state without adding a record."""
        self.append(
            build_end_transaction(True, producer_id=7, producer_epoch=epoch, coordinator_epoch=0, timestamp=0)
        )

    def diverge(self) -> None:
        """Give a follower a record that its leader lacks. Removing it needs a replay of the whole log."""
        log = self.partition.log
        log.append(a_commit(-1), leader_epoch=LeaderEpoch(0), now=partitions_of(self.broker.running).now())
        log._producers.snapshots.remove_all()
        log._producers.copies.clear()

    def roll(self) -> None:
        self.partition.log.roll(partitions_of(self.broker.running).now())

    async def find_newest(self) -> Any:
        wanted = ListOffsetsPartition(partition_index=self.name.partition, timestamp=_NEWEST_MS - 1)
        topic = ListOffsetsTopic(name=self.name.topic, partitions=[wanted])
        response = await self.cluster.ask(self.broker, ListOffsetsRequest(replica_id=-1, topics=[topic]))
        return response.topics[0].partitions[0]

    async def configure(self, name: str, value: str) -> None:
        topic = ConfigResource(ConfigResourceType.TOPIC, self.name.topic)
        await self.cluster.client.call(alter_configs(topic, {name: value}, []))

    async def start_move(self, directory: str | None = None) -> None:
        targets = {self.name: directory or self.other_directory}
        await self.cluster.client.call(alter_log_dirs(self.broker.config.node_id, targets))

    def has_moved(self) -> bool:
        return self.partition.log.directory.startswith(self.other_directory) and self.partition.switch is None
