"""A producer that outlives the topics that it has written to. The time is simulated."""

import asyncio

from ottla.client import Admin, Producer
from ottla.sim.cluster.members import create_cluster
from ottla.sim.world import SimWorld


def test_only_a_record_creates_a_deleted_topic_again() -> None:
    world = SimWorld(seed=1)
    members = create_cluster(world, controllers=1, brokers=1, settings={})

    async def work() -> None:
        await asyncio.gather(*(machine.start() for machine in members.machines))
        async with (
            Admin(**members.settings("admin")) as admin,
            Producer(**members.settings("producer"), metadata_max_age_ms=1_000) as producer,
        ):
            await producer.send("monday", b"x")
            await admin.delete_topics(["monday"])
            for _ in range(3):
                await asyncio.sleep(1)
                await producer.send("tuesday", b"x")
            assert [topic.name for topic in await admin.list_topics()] == ["tuesday"]
            assert "monday" not in producer.cluster.view.topics, "Connect would create it, or fail its task"
            await producer.send("monday", b"x")

    world.run(work())
