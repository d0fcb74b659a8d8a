"""Tests for a node on a slow or failing disk. Each simulation also checks that the event loop never blocks on
the disk."""

import asyncio
import errno
from collections.abc import Awaitable, Callable
from itertools import count, takewhile
from typing import Any

import pytest

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.configs import alter_configs
from ottla.client.core.admin.topics import create_topic
from ottla.client.core.settings import ClientSettings
from ottla.net.channel import Channel
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.alter_replica_log_dirs_request import (
    AlterReplicaLogDir,
    AlterReplicaLogDirsRequest,
    AlterReplicaLogDirTopic,
)
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.server.core.log.flusher import UNSYNCED_SEGMENTS_MAX
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.checkers.logs import check_log
from ottla.sim.disk import Inode
from ottla.sim.world import SimWorld
from tests.server.core.log.a_log import START_MS, a_batch
from tests.sim.scenarios.single_node import HOST, PORT, single_node
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster, replica_at

pytestmark = pytest.mark.integration

_COLD_AFTER_S = 11
_SYNCED = {"flush.messages": "1"}


def one_record(*, acks: int, ms: int = 0) -> ProduceRequest:
    data = PartitionProduceData(index=0, records=a_batch(b"x" * 100, ms=ms))
    topics = [TopicProduceData(name=ORDERS.topic, partition_data=[data])]
    return ProduceRequest(acks=acks, timeout_ms=30_000, topic_data=topics)


class Node:
    """A node with two log directories and the partition `ORDERS`, and a connection to that node."""

    def __init__(self, world: SimWorld) -> None:
        self.machine = single_node(world, {"log.dirs": "/one,/two,/meta", "metadata.log.dir": "/meta"})
        self.channel = Channel(HOST, PORT, "test")

    @property
    def partition(self) -> Partition:
        return replica_at(self.machine)

    async def produce(self, ms: int = 0) -> int:
        """Write one record with acks=1, and return the offset after it."""
        request = one_record(acks=1, ms=ms)
        result = (await self.channel.request(request, version=9)).responses[0].partition_responses[0]
        assert not result.error_code
        return int(result.base_offset) + 1

    async def fetch(self) -> Any:
        topic = FetchTopic(topic=ORDERS.topic, partitions=[FetchPartition(partition_max_bytes=1_000)])
        request = FetchRequest(max_wait_ms=0, min_bytes=0, topics=[topic])
        return (await self.channel.request(request, version=11)).responses[0].partitions[0]

    async def offset_at(self, timestamp: int) -> Any:
        topic = ListOffsetsTopic(name=ORDERS.topic, partitions=[ListOffsetsPartition(timestamp=timestamp)])
        response = await self.channel.request(ListOffsetsRequest(replica_id=-1, topics=[topic]))
        return response.topics[0].partitions[0]

    async def move_to(self, path: str) -> None:
        topics = [AlterReplicaLogDirTopic(name=ORDERS.topic, partitions=[0])]
        await self.channel.request(
            AlterReplicaLogDirsRequest(dirs=[AlterReplicaLogDir(path=path, topics=topics)])
        )


def on_a_slow_disk(
    check: Callable[[Node], Awaitable[None]], configs: dict[str, str] | None = None, seed: int = 1
) -> None:
    world = SimWorld(seed)

    async def live() -> None:
        node = Node(world)
        await node.machine.start()
        cluster = Cluster([(HOST, PORT)], ClientSettings())
        await cluster.call(
            create_topic(ORDERS.topic, 1, 1, configs={"internal.segment.bytes": "400", **(configs or {})})
        )
        await cluster.close()
        await node.channel.open()
        node.machine.disk.mean_sync_s = 0.2
        await check(node)
        await node.machine.stop()

    world.run(live())


def test_a_fetch_with_no_max_wait_still_waits_for_cold_records() -> None:
    async def check(node: Node) -> None:
        await node.produce()
        for _ in range(3):  # repeats take the fast path
            await asyncio.sleep(_COLD_AFTER_S)
            assert (await node.fetch()).records

    on_a_slow_disk(check)


@pytest.mark.parametrize(("timestamp", "offset"), [(START_MS + 3, 3), (-3, 5)])
def test_timestamp_lookups_work_in_cold_segments(timestamp: int, offset: int) -> None:
    async def check(node: Node) -> None:
        for ms in range(6):
            await node.produce(ms)
        await asyncio.sleep(_COLD_AFTER_S)
        assert (await node.offset_at(timestamp)).offset == offset

    on_a_slow_disk(check)


@pytest.mark.parametrize("read", [Node.fetch, lambda node: node.offset_at(0)], ids=["Fetch", "ListOffsets"])
def test_a_failed_read_returns_a_storage_error_and_logs_one_line(
    read: Callable[[Node], Any], caplog: pytest.LogCaptureFixture
) -> None:
    async def check(node: Node) -> None:
        await node.produce()
        await read(node)
        node.machine.disk.failing_below = "/one"
        node.machine.disk.failing["read"] = errno.EIO
        assert (await read(node)).error_code == ErrorCode.KAFKA_STORAGE_ERROR
        assert [record.exc_info for record in caplog.records if record.levelname == "ERROR"] == [None]

    on_a_slow_disk(check)


def test_producers_wait_when_the_disk_falls_behind() -> None:
    async def check(node: Node) -> None:
        node.machine.disk.mean_sync_s = 3
        log = node.partition.log
        for _ in range(5 * UNSYNCED_SEGMENTS_MAX):
            end = await node.produce()
            assert len(log.segments.between(log.recovery_point, end)) <= UNSYNCED_SEGMENTS_MAX

    on_a_slow_disk(check)


def test_producers_with_acks_0_also_wait_for_the_disk() -> None:
    async def check(node: Node) -> None:
        log = node.partition.log
        for _ in range(5 * UNSYNCED_SEGMENTS_MAX):
            node.channel.send_oneway(one_record(acks=0), version=9)
        for _ in range(200):
            await asyncio.sleep(0.3)
            unsynced = log.segments.between(log.recovery_point, log.log_end_offset)
            assert len(unsynced) <= UNSYNCED_SEGMENTS_MAX + 1
        assert log.log_end_offset == 5 * UNSYNCED_SEGMENTS_MAX

    on_a_slow_disk(check)


def kill_before_sync(node: Node, path: str) -> Inode:
    """Kill the node, and leave the content of a file only in the page cache."""
    node.machine.kill()
    inode = node.machine.disk.inode(path)
    inode.durable = b""
    return inode


def test_the_topic_id_survives_a_kill_followed_by_a_power_cut() -> None:
    async def check(node: Node) -> None:
        await node.fetch()
        kill_before_sync(node, f"{node.partition.log.directory}/partition.metadata")
        await node.machine.start()
        node.channel = Channel(HOST, PORT, "test")
        await node.channel.open()
        end = await node.produce()
        node.machine.cut_power()
        await node.machine.start()
        assert node.partition.log.log_end_offset == end

    on_a_slow_disk(check, _SYNCED)


@pytest.mark.parametrize("records", [0, 1])
@pytest.mark.parametrize("seed", range(3))
def test_a_power_cut_right_after_topic_creation_loses_nothing(seed: int, records: int) -> None:
    async def check(node: Node) -> None:
        for _ in range(records):
            await node.produce()
        node.machine.cut_power()
        await node.machine.start()
        assert node.partition.log.log_end_offset == records

    on_a_slow_disk(check, _SYNCED, seed)


def test_the_recovered_metadata_log_is_on_disk_before_the_node_joins_the_quorum() -> None:
    async def check(node: Node) -> None:
        segment = kill_before_sync(node, f"/meta/__cluster_metadata-0/{0:020}.log")
        recovered = bytes(segment.content)
        starting = asyncio.ensure_future(node.machine.start())
        for _ in takewhile(lambda _: segment.content == recovered, range(10_000)):
            await asyncio.sleep(0.001)
        assert segment.durable == recovered
        await starting

    on_a_slow_disk(check)


def test_repeated_requests_with_acks_1_wait_for_the_flush() -> None:
    async def check(node: Node) -> None:
        for _ in range(5):
            assert await node.produce() == node.partition.log.recovery_point

    on_a_slow_disk(check, _SYNCED)


def test_acks_1_waits_only_for_the_leader_disk() -> None:
    async def check(cluster: SmallCluster) -> None:
        leader, *followers = cluster.brokers
        for follower in followers:
            await follower.stop()
        channel = Channel(leader.host, PORT, "test")
        await channel.open()
        response = await channel.request(one_record(acks=1), version=9)
        assert not response.responses[0].partition_responses[0].error_code
        assert replica_at(leader).log.recovery_point == 1

    in_a_cluster(check, {"log.flush.interval.messages": "1"})


def test_idle_replicas_are_flushed_when_the_cluster_becomes_durable() -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.produce(3)
        defaults = ConfigResource(ConfigResourceType.BROKER, "")
        await cluster.client.call(alter_configs(defaults, {"log.flush.interval.messages": "1"}, []))
        await asyncio.sleep(1)
        assert {replica_at(machine).log.recovery_point for machine in cluster.brokers} == {3}

    in_a_cluster(check)


def test_acks_all_waits_for_every_in_sync_replica_to_fsync() -> None:
    async def check(cluster: SmallCluster) -> None:
        for written, slow in enumerate(cluster.brokers, 1):
            slow.disk.mean_sync_s *= 200
            await cluster.produce(1)
            assert {replica_at(machine).log.recovery_point for machine in cluster.brokers} == {written}
            slow.disk.mean_sync_s /= 200

    in_a_cluster(check, {"log.flush.interval.messages": "1"})


@pytest.mark.parametrize("end", ["kill", "cut_power", "stop"])
@pytest.mark.parametrize(
    "seed", [*range(2), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(2, 24))]
)
def test_acknowledged_records_survive_an_interrupted_directory_switch(seed: int, end: str) -> None:
    acknowledged = [0]

    async def write(node: Node) -> None:
        while True:
            acknowledged.append(await node.produce())

    async def check(node: Node) -> None:
        if seed % 2:  # startup must not prefer the first directory, nor the second
            await node.move_to("/two")
        await node.produce()
        await asyncio.sleep(_COLD_AFTER_S)
        await node.move_to("/one" if seed % 2 else "/two")
        writer = asyncio.ensure_future(write(node))
        for waited in count():
            if node.partition.switch is not None:
                break
            assert waited < 10_000
            await asyncio.sleep(0.005)
        await asyncio.sleep(seed * 0.17 % 1)
        assert writer.cancel(), "no request has failed"
        if (stopping := getattr(node.machine, end)()) is not None:
            await stopping
        await node.machine.start()
        assert node.partition.log.log_end_offset >= acknowledged[-1]
        check_log(node.partition.log, lost_power=end == "cut_power")
        await asyncio.sleep(_COLD_AFTER_S)
        names = [*node.machine.disk.list("/one"), *node.machine.disk.list("/two")]
        assert [name for name in names if name.startswith(ORDERS.topic)] == [str(ORDERS)]

    on_a_slow_disk(check, _SYNCED, seed)
