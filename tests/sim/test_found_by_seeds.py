"""Regression tests for bugs found by simulation, each reduced to the shortest steps that reproduce it."""

import asyncio
import errno
from collections.abc import Coroutine
from typing import Any

import pytest

from ottla.net.channel import Channel, Disconnected
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest, DeleteTopicState
from ottla.protocol.wire.messages.describe_cluster_request import DescribeClusterRequest
from ottla.protocol.wire.messages.fetch_request import (
    FetchPartition,
    FetchRequest,
    FetchTopic,
    ForgottenTopic,
)
from ottla.protocol.wire.messages.metadata_request import MetadataRequest
from ottla.server.core.log.batches.origin import Origin
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.partitions.cleaning import Cleaner
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.peers.controller_channel import ControllerChannel, ControllerUnreachable
from ottla.sim.checkers.whole_node import broker_of, partitions_of
from ottla.sim.history import History
from ottla.sim.machine import SimMachine
from ottla.sim.mount import Mount
from ottla.sim.world import SimWorld
from tests.sim.scenarios.client import SimClient
from tests.sim.scenarios.single_node import CONTROLLER_PORT, HOST, single_node
from tests.sim.scenarios.workloads.topic_setup import create_topic

_COMPACTED = {
    "cleanup.policy": "compact",
    "segment.bytes": "1048576",
    "internal.segment.bytes": "1000",
    "min.cleanable.dirty.ratio": "0.01",
}


def run(world: SimWorld, work: Coroutine[Any, Any, None]) -> None:
    world.run(work)


async def a_partition(machine: SimMachine, configs: dict[str, str]) -> Partition:
    await machine.start()
    (topic_partition,) = await create_topic("t", 1, configs, History())
    partition = partitions_of(machine.running).find(topic_partition.topic, topic_partition.partition)
    assert partition is not None
    return partition


def test_a_checkpoint_that_cannot_be_written_takes_its_directory_offline() -> None:
    world = SimWorld(1)
    machine = single_node(world)

    async def live() -> None:
        await a_partition(machine, {})
        broker = broker_of(machine.running)
        machine.disk.failing["write"] = errno.ENOSPC
        list(broker.directories.checkpoint_steps())
        await asyncio.sleep(1)
        assert machine.halted  # the node stops when its last directory fails

    run(world, live())


def test_clients_are_disconnected_before_the_logs_are_closed() -> None:
    world = SimWorld(1)
    machine = single_node(world)

    async def live() -> None:
        await a_partition(machine, {})
        client = SimClient("late")
        await client.ask(MetadataRequest(topics=[]), 12)
        assert machine.running.broker is not None
        await machine.running.broker.stop()
        with pytest.raises(Disconnected):
            await client.ask(MetadataRequest(topics=[]), 12)
        await machine.stop()

    run(world, live())


@pytest.mark.parametrize(("mean_sync_s", "is_due"), [(1e6, False), (0.001, True)])
def test_compaction_waits_until_newer_records_are_synced(mean_sync_s: float, is_due: bool) -> None:
    world = SimWorld(1)
    machine = single_node(world)

    async def live() -> None:
        partition = await a_partition(machine, _COMPACTED)
        machine.disk.mean_sync_s = mean_sync_s
        for number in range(20):
            batch = build_batch([Record(0, 1_700_000_000_000, b"key", b"%d" % number * 100)])
            partition.append(batch, machine.clock.now(), Origin.CLIENT, 1)
        await asyncio.sleep(3)
        broker = broker_of(machine.running)
        cleaner = Cleaner(
            broker.partitions,
            broker.directories,
            Mount(machine.disk),
            machine.clock,
            backoff_ms=1_000,
            buffer_bytes=1 << 20,
        )
        assert any(found.log is partition.log and found.is_due for found in cleaner._candidates()) == is_due
        machine.kill()

    run(world, live())


def test_a_fetch_session_drops_a_deleted_topic() -> None:
    world = SimWorld(1)
    machine = single_node(world)

    async def live() -> None:
        topic_id = (await a_partition(machine, {})).topic_id
        client = SimClient("follower")
        asked = FetchTopic(topic_id=topic_id, partitions=[FetchPartition(partition=0)])
        session = (await client.ask(FetchRequest(session_epoch=0, topics=[asked]))).session_id
        await client.ask(DeleteTopicsRequest(topics=[DeleteTopicState(topic_id=topic_id)], timeout_ms=10_000))
        await asyncio.sleep(1)
        forgotten = [ForgottenTopic(topic_id=topic_id, partitions=[0])]
        request = FetchRequest(session_id=session, session_epoch=1, forgotten_topics_data=forgotten)
        response = await client.ask(request)
        assert (response.session_id, response.responses) == (session, [])
        await machine.stop()

    run(world, live())


def test_a_channel_is_closed_if_cancelled_while_opening() -> None:
    world = SimWorld(1)
    world.network.cut([("", "node")])

    async def live() -> None:
        channel = Channel("node", 9092, "impatient")
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(1):
                await channel.open()
        assert channel.closed

    run(world, live())


def test_a_request_after_a_timeout_uses_a_new_connection_to_the_controller() -> None:
    world = SimWorld(1)
    machine = single_node(world)

    async def live() -> None:
        await machine.start()
        tasks = Tasks(lambda error: None)
        channel = ControllerChannel(
            "impatient",
            "CONTROLLER",
            lambda _: (HOST, CONTROLLER_PORT),
            machine.running.dialer,
            tasks,
            world.entropy,
        )
        await channel.request(DescribeClusterRequest(endpoint_type=2), 5.0)
        world.network.cut([(HOST, "")])
        with pytest.raises(ControllerUnreachable):
            await channel.request(DescribeClusterRequest(endpoint_type=2), 1.0)
        for pipe in world.network._pipes_of(""):
            pipe.drop()  # this connection is dead, but no end was notified
        world.network.restore([(HOST, "")])
        await channel.request(DescribeClusterRequest(endpoint_type=2), 5.0)
        channel.close()
        await machine.stop()

    run(world, live())
