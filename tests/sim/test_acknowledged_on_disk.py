"""Tests that the fast produce path acknowledges a record only once it is on disk, with default settings."""

import asyncio
from collections import Counter
from contextlib import suppress
from itertools import count

import pytest

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.topics import create_topic
from ottla.client.core.settings import ClientSettings
from ottla.net.channel import Channel
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.server.requests.fast.repeated_produce import RepeatedProduce
from ottla.sim.world import SimWorld
from tests.server.core.log.a_log import a_batch
from tests.sim.scenarios.single_node import DATA, HOST, PORT, single_node
from tests.sim.small_cluster import ORDERS

pytestmark = pytest.mark.integration

_CONNECTIONS = 4
_SEEDS = [*range(4), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(4, 100))]


def lost_records(seed: int, acks: int) -> Counter[str]:
    """Write from several connections to a slow disk until the power fails, and count the losses."""
    world = SimWorld(seed)
    machine = single_node(world)
    numbers = count()
    acknowledged: list[bytes] = []
    lost = Counter[str]()

    def logs(*, durable: bool) -> bytes:
        directory = f"{DATA}/{ORDERS}"
        paths = [f"{directory}/{name}" for name in machine.disk.list(directory) if name.endswith(".log")]
        inodes = map(machine.disk.inode, paths)
        return b"".join(inode.durable if durable else inode.content for inode in inodes)

    async def send(channel: Channel) -> None:
        value = b"<record %d>" % next(numbers)
        topic = TopicProduceData(
            name=ORDERS.topic, partition_data=[PartitionProduceData(index=0, records=a_batch(value))]
        )
        response = await channel.request(
            ProduceRequest(acks=acks, timeout_ms=30_000, topic_data=[topic]), version=9
        )
        assert not response.responses[0].partition_responses[0].error_code
        acknowledged.append(value)
        lost["at the acknowledgement"] += value not in logs(durable=True)

    async def write() -> None:
        channel = Channel(HOST, PORT, "test")
        await channel.open()
        with suppress(OSError):
            while True:  # single requests are gathered across connections, and bursts are appended as a run
                await asyncio.gather(*(send(channel) for _ in range(world.random.choice([1, 1, 8]))))

    async def live() -> None:
        await machine.start()
        cluster = Cluster([(HOST, PORT)], ClientSettings())
        await cluster.call(create_topic(ORDERS.topic, 1, 1, configs={"internal.segment.bytes": "4000"}))
        await cluster.close()
        await asyncio.sleep(1)

        machine.disk.mean_sync_s = 0.05
        writers = [asyncio.create_task(write()) for _ in range(_CONNECTIONS)]
        wanted = world.random.randint(100, 300)
        while len(acknowledged) < wanted:
            await asyncio.sleep(0.005)
        machine.cut_power()
        for writer in writers:
            writer.cancel()

        await machine.start()
        recovered = logs(durable=False)
        lost["after the power cut"] += sum(value not in recovered for value in acknowledged)
        await machine.stop()

    world.run(live())
    return +lost


@pytest.mark.parametrize("acks", [1, -1])
@pytest.mark.parametrize("seed", _SEEDS)
def test_every_acknowledged_record_is_on_disk_and_survives_a_power_cut(seed: int, acks: int) -> None:
    assert not lost_records(seed, acks)


@pytest.mark.interpreted
@pytest.mark.parametrize("acks", [1, -1])
def test_a_fast_path_that_does_not_wait_is_caught(acks: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(RepeatedProduce, "_must_wait", lambda _: False)
    assert set(lost_records(0, acks)) == {"at the acknowledgement", "after the power cut"}
