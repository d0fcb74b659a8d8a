"""Tests for a producer that outlives the topics it wrote to, in simulated time."""

import asyncio
import gc
from collections.abc import Awaitable, Callable
from typing import Any

from ottla.client import Admin, Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.producer.partition_queue import PartitionQueue
from ottla.protocol.murmur2 import partition_for_key
from ottla.sim.cluster.members import create_cluster
from ottla.sim.world import SimWorld


def simulate(work: Callable[[Admin, Producer], Awaitable[None]], **settings: Any) -> None:
    world = SimWorld(seed=1)
    members = create_cluster(world, controllers=1, brokers=1, settings={})

    async def run() -> None:
        await asyncio.gather(*(machine.start() for machine in members.machines))
        async with (
            Admin(**members.settings("admin")) as admin,
            Producer(**members.settings("producer"), metadata_max_age_ms=1_000, **settings) as producer,
        ):
            await work(admin, producer)

    world.run(run())


async def write_to_another_topic(producer: Producer) -> None:
    for _ in range(3):
        await asyncio.sleep(1)
        await producer.send("tuesday", b"x")


def test_a_deleted_topic_is_recreated_only_by_a_new_record() -> None:
    async def work(admin: Admin, producer: Producer) -> None:
        await producer.send("monday", b"x")
        await admin.delete_topics(["monday"])
        await write_to_another_topic(producer)
        assert [topic.name for topic in await admin.list_topics()] == ["tuesday"]
        assert "monday" not in cluster_of(producer).view.topics, "Connect would create it, or fail its task"
        await producer.send("monday", b"x")

    simulate(work)


def test_a_producer_drops_the_queues_for_a_deleted_topic() -> None:
    async def work(admin: Admin, producer: Producer) -> None:
        await producer.send("forgotten", b"x")
        await admin.delete_topics(["forgotten"])
        await write_to_another_topic(producer)
        queues = [found for found in gc.get_objects() if type(found) is PartitionQueue]
        assert "forgotten" not in {queue.partition.topic for queue in queues}

    simulate(work)


def test_a_record_waiting_for_memory_is_written_even_if_its_topic_is_deleted_meanwhile() -> None:
    async def work(admin: Admin, producer: Producer) -> None:
        await producer.send("monday", b"x")
        await producer.enqueue("tuesday", bytes(900))
        waiting = asyncio.create_task(producer.enqueue("monday", bytes(900)))
        await admin.delete_topics(["monday"])
        await waiting
        assert (await producer.send("monday", b"x")).offset == 1

    simulate(work, buffer_memory=1_200, linger_ms=3_000)


def test_a_record_waiting_for_memory_is_partitioned_for_the_recreated_topic() -> None:
    async def work(admin: Admin, producer: Producer) -> None:
        await admin.create_topic("monday", 1, 1)
        await producer.send("monday", b"x")
        await producer.enqueue("tuesday", bytes(900))
        waiting = asyncio.create_task(producer.send("monday", bytes(900), key=b"ana"))
        await admin.delete_topics(["monday"])
        await admin.create_topic("monday", 7, 1)
        await cluster_of(producer).refresh(["monday"])
        assert len(await producer.partitions_for("monday")) == 7
        assert (await waiting).partition == partition_for_key(b"ana", 7) != 0

    simulate(work, buffer_memory=1_200, linger_ms=3_000)
