"""In-memory `__consumer_offsets` partitions and their coordinators, running on virtual time."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from ottla.protocol.ids import BrokerId, LeaderEpoch, Offset, TopicPartition
from ottla.protocol.topics import GROUP_METADATA_TOPIC
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.step_sizes import DEFAULT_STEP_SIZES
from ottla.server.core.metadata.brokers import BrokersImage
from ottla.server.core.metadata.image import EMPTY, MetadataImage
from ottla.server.core.metadata.partitions import (
    MIGRATING,
    NO_LEADER,
    LeaderRecoveryState,
    PartitionRegistration,
)
from ottla.server.core.metadata.replay import apply
from ottla.server.core.replication.disk_space import DiskSpace
from ottla.server.core.replication.follower import FollowerReplica
from ottla.server.core.replication.fsync_progress import FsyncProgress
from ottla.server.core.replication.leader import LeaderReplica, ProposeIsr
from ottla.server.core.replication.topic_traffic import TopicTraffic
from ottla.server.core.state_machine.decision import Command
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.coordinators.coordinators import Coordinators
from ottla.server.runtime.coordinators.groups import group_coordinator
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.loop import SimLoop
from tests.server.core.log.memory_disk import CountingEntropy, MemoryDisk

T = TypeVar("T")
START_MS = 1_700_000_000_000


def in_virtual_time(test: Callable[["CoordinatorHost"], Coroutine[Any, Any, T]]) -> T:
    loop = SimLoop()
    try:
        return loop.run_until_complete(test(CoordinatorHost(loop)))
    finally:
        loop.close()


class CoordinatorHost:
    """The group coordinators of one broker, and their partitions."""

    def __init__(self, loop: SimLoop, count: int = 4) -> None:
        self.loop = loop
        self.clock = Clock(loop.time, lambda: START_MS / 1000 + loop.time())
        self.deadlines = Deadlines(self.clock)
        self.image = image_with(count)
        self.groups = self.coordinators(GroupsConfig())

    def coordinators(self, config: GroupsConfig) -> Coordinators[GroupsConfig]:
        type_ = group_coordinator(config)
        self.groups = Coordinators(type_, self.clock, self.deadlines)
        self.groups.use_image(self.image)
        return self.groups

    def partition(
        self,
        index: int,
        isr: frozenset[int] = frozenset({1}),
        disk: MemoryDisk | None = None,
        **config: Any,
    ) -> Partition:
        """Create an empty partition with broker 1 as leader."""
        name = TopicPartition(GROUP_METADATA_TOPIC, index)
        log = PartitionLog.create(
            disk or MemoryDisk(),
            f"/data/{name}",
            name,
            LogConfig(cleanup_policy=frozenset({"compact"}), **config),
            entropy=CountingEntropy(),
            now=Now(0, START_MS),
        )
        return self.lead(log, isr)

    def lead(
        self,
        log: PartitionLog,
        isr: frozenset[int] = frozenset({1}),
        high_watermark: int = 0,
        min_insync_replicas: int = 1,
    ) -> Partition:
        """Return the partition of `log` with broker 1 as leader and broker 2 as follower."""
        follower = FollowerReplica(NO_LEADER, -1, log, high_watermark=Offset(high_watermark), backoff_ms=0)
        partition = Partition(log.partition, bytes(16), log, follower, Surroundings(self))
        state = PartitionRegistration(
            replicas=(1, 2),
            directories=(MIGRATING, MIGRATING),
            isr=tuple(sorted(isr)),
            removing_replicas=(),
            adding_replicas=(),
            leader=1,
            leader_recovery_state=LeaderRecoveryState.RECOVERED,
            leader_epoch=0,
            partition_epoch=0,
        )
        leader = LeaderReplica(
            BrokerId(1),
            state,
            high_watermark=partition.high_watermark,
            log_end=log.log_end_offset,
            min_insync_replicas=min_insync_replicas,
            lag_max_ms=30_000,
            brokers=BrokersImage,
            last_fetch_ms={},
            now=self.clock.now(),
        )
        partition.lead(leader)
        return partition

    def elect_all(self) -> list[Partition]:
        partitions = [self.partition(index) for index in range(partition_count(self.image))]
        for partition in partitions:
            self.groups.elect(partition, LeaderEpoch(0))
        return partitions

    async def ask(self, command: Command[GroupsContext, Any], group: str = "g") -> Any:
        return await self.result_of(self.groups.submit(group, command))

    async def result_of(self, deferred: Deferred[Any]) -> Any:
        future: asyncio.Future[Any] = self.loop.create_future()
        deferred.on_result(future.set_result)
        return await future


def set_min_insync_replicas(partition: Partition, count: int) -> None:
    """Change `min.insync.replicas`."""
    assert partition.leader is not None
    partition.leader.set_min_insync_replicas(count)


class Surroundings:
    """A broker with only this partition, and without a controller."""

    def __init__(self, host: CoordinatorHost) -> None:
        self.deadlines, self.now = host.deadlines, host.clock.now
        self.step_sizes = DEFAULT_STEP_SIZES
        self.fsyncs = FsyncProgress()
        self.space = DiskSpace(lambda: EMPTY)

    def traffic_of(self, topic: str) -> TopicTraffic:
        return TopicTraffic()

    def disk_failed(self, partition: Partition, doing: str, error: OSError) -> None:
        pass

    def checkpoint_log_start(self, partition: Partition, done: Callable[[], None]) -> None:
        done()

    def log_changed(self, partition: Partition) -> None:
        pass

    def on_log_truncated(self, partition: Partition) -> None:
        raise AssertionError("a leader never truncates")

    def propose_isr(self, partition: Partition, proposal: ProposeIsr) -> None:
        pass


def image_with(count: int) -> MetadataImage:
    """Return metadata in which `__consumer_offsets` has `count` partitions, or is missing."""
    image, topic_id = EMPTY, Uuid(bytes(15) + b"\x73")
    if count:
        image = apply(image, TopicRecord(name=GROUP_METADATA_TOPIC, topic_id=topic_id))
    for index in range(count):
        record = PartitionRecord(partition_id=index, topic_id=topic_id, replicas=[1], isr=[1], leader=1)
        image = apply(image, record)
    return image


def partition_count(image: MetadataImage) -> int:
    topic = image.topics.by_name(GROUP_METADATA_TOPIC)
    return 0 if topic is None else len(topic.partitions)
