"""Tests that after an unclean election, a consumer resumes where the new leader's log diverges (KIP-320)."""

import asyncio
from typing import Any

import pytest

from ottla.client import Consumer, Producer
from ottla.client.core.admin.topics import create_topic
from ottla.client.core.consumer.fetcher import LogTruncation
from ottla.protocol.ids import TopicPartition
from ottla.sim.cluster.members import create_cluster
from ottla.sim.world import SimWorld
from tests.sim.small_cluster import SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration

_PARTITION = TopicPartition("pulse", 0)
_LOST, _NEW = [b"lost"] * 10, [b"new %d" % number for number in range(15)]


async def _read_all(consumer: Consumer) -> list[bytes | None]:
    values = []
    while records := await consumer.poll(timeout_ms=3_000):
        values += [record.value for record in records]
    return values


def _read_after_truncation(policy: str, *, restarts: bool) -> list[bytes | None]:
    """Return what a consumer reads after records that it has read were replaced by others."""
    world = SimWorld(1)
    members = create_cluster(world, 1, 3, {"unclean.leader.election.enable": "true"})
    _, follower, leader = members.brokers
    found: list[bytes | None] = []

    async def write(values: list[bytes]) -> None:
        async with Producer(**members.settings("writer")) as producer:
            for value in values:
                await producer.send(_PARTITION.topic, value)

    async def start_consumer() -> Consumer:
        settings: dict[str, Any] = {"group_id": "ward", "auto_offset_reset": policy}
        consumer = Consumer((), **settings, **members.settings("reader"))
        await consumer.start()
        consumer.assign([_PARTITION])
        return consumer

    async def live() -> None:
        await asyncio.gather(*(machine.start() for machine in members.machines))
        cluster = members.connect("client")
        await cluster.call(create_topic("__consumer_offsets", assignment={0: [2]}))
        await cluster.call(create_topic(_PARTITION.topic, assignment={0: [4, 3]}))
        await cluster.close()
        await write([b"kept"])
        await follower.stop()
        await write(_LOST)
        consumer = await start_consumer()
        consumer.seek(_PARTITION, 0)
        assert await _read_all(consumer) == [b"kept", *_LOST]
        consumer.pause([_PARTITION])
        if restarts:
            await consumer.close()
        await leader.stop()
        await follower.start()
        await write(_NEW)
        if restarts:
            consumer = await start_consumer()
        consumer.resume([_PARTITION])
        try:
            found.extend(await _read_all(consumer))
        finally:
            await consumer.close()
            for machine in reversed(members.machines):
                if machine is not leader:
                    await machine.stop()

    world.run(live())
    return found


@pytest.mark.parametrize("restarts", [False, True])
def test_a_consumer_reads_all_records_that_replace_truncated_ones(*, restarts: bool) -> None:
    assert _read_after_truncation("latest", restarts=restarts) == _NEW


def test_truncation_raises_an_error_without_a_reset_policy() -> None:
    with pytest.raises(
        LogTruncation, match="Truncation detected for partition pulse-0 at offset 1"
    ) as raised:
        _read_after_truncation("none", restarts=False)
    assert raised.value.divergent_offsets == {("pulse", 0): 1}


def test_a_batch_excludes_truncated_records_whose_offsets_were_reused() -> None:
    handled: list[bytes | None] = []

    async def check(cluster: SmallCluster) -> None:
        async def handle(records: list[Any]) -> None:
            handled.extend(record.value for record in records)

        async def write(values: list[bytes]) -> None:
            async with Producer(**cluster.members.settings("writer")) as producer:
                await asyncio.gather(*(producer.send(_PARTITION.topic, value) for value in values))

        _, follower, leader = cluster.members.brokers
        await cluster.client.call(create_topic(_PARTITION.topic, assignment={0: [4, 3]}))
        await write([b"kept"])
        await follower.stop()
        await write(_LOST)
        async with Consumer(_PARTITION.topic, **cluster.members.settings("reader")) as consumer:
            processing = asyncio.create_task(consumer.process(handle, batch_size=100, batch_wait_ms=15_000))
            await asyncio.sleep(2)
            await leader.stop()
            await follower.start()
            await write(_NEW)
            await asyncio.sleep(30)
            consumer.stop()
            await processing

    in_a_cluster(check, {"unclean.leader.election.enable": "true"})
    assert handled == [b"kept", *_NEW]
