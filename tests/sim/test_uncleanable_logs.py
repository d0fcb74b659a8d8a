"""Tests that a corrupt batch stops compaction for one log, and that a metric reports it."""

import asyncio
from collections.abc import Awaitable, Callable

from ottla.protocol.records.batch import HEADER_SIZE
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.delete_records_request import (
    DeleteRecordsPartition,
    DeleteRecordsRequest,
    DeleteRecordsTopic,
)
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest
from ottla.server.core.log.batches.origin import Origin
from ottla.server.node.monitoring.partitions import families
from ottla.server.node.monitoring.slices import Slices
from ottla.sim.checkers.whole_node import broker_of, partitions_of
from ottla.sim.history import History
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld
from tests.sim.scenarios.client import SimClient
from tests.sim.scenarios.single_node import single_node
from tests.sim.scenarios.workloads.topic_setup import create_topic
from tests.support.waiting import wait_until_async

METRIC = "kafka_log_logcleanermanager_uncleanable_partitions_count"
NAME = b"Ana Torres"
CLEANING_S = 5


async def write_and_erase_a_patient(machine: SimMachine) -> None:
    """Create the topic with three segments: another patient, the name, and its tombstone."""
    configs = {"cleanup.policy": "compact,delete", "retention.ms": "-1", "min.cleanable.dirty.ratio": "0"}
    await create_topic("patients", 1, configs, History())
    await wait_until_async(lambda: partitions_of(machine.running).of_topic("patients"))
    (partition,) = partitions_of(machine.running).of_topic("patients")
    now = machine.clock.now()
    for key, value in ((b"1", b"another patient"), (b"2", NAME), (b"2", None)):
        partition.append(build_batch([Record(0, now.wall_ms, key, value)]), now, Origin.CLIENT, 1)
        partition.log.roll(now)


def is_erased(machine: SimMachine) -> bool:
    return not any(NAME in content for content in machine.disk.contents("/data/patients-0").values())


async def uncleanable_count(machine: SimMachine) -> int:
    found = await families(broker_of(machine.running), Slices(machine.clock))
    (count,) = [value for family in found if family.name == METRIC for *_, value in family.samples]
    assert isinstance(count, int)
    return count


def with_a_corrupt_batch(story: Callable[[SimMachine, SimClient], Awaitable[None]]) -> None:
    world = SimWorld(1)
    machine = single_node(
        world,
        {
            "log.cleaner.backoff.ms": "1000",
            "log.retention.check.interval.ms": "1000",
            "log.initial.task.delay.ms": "0",
            "log.segment.delete.delay.ms": "0",
        },
    )

    async def live() -> None:
        await machine.start()
        await write_and_erase_a_patient(machine)
        machine.disk.flip("/data/patients-0/00000000000000000000.log", HEADER_SIZE + 10, 0)
        await asyncio.sleep(CLEANING_S)
        assert not is_erased(machine)
        client = SimClient("operator")
        await story(machine, client)
        client.close()
        await machine.stop()

    world.run(live())


def test_a_log_stays_uncleanable_until_its_corrupt_records_are_deleted_and_the_broker_restarts() -> None:
    async def story(machine: SimMachine, client: SimClient) -> None:
        assert await uncleanable_count(machine) == 1
        topic = DeleteRecordsTopic(name="patients", partitions=[DeleteRecordsPartition(offset=1)])
        await client.ask(DeleteRecordsRequest(topics=[topic], timeout_ms=5_000), 2)
        await asyncio.sleep(CLEANING_S)
        assert await uncleanable_count(machine) == 1
        await machine.stop()
        await machine.start()
        await asyncio.sleep(CLEANING_S)
        assert is_erased(machine)
        assert await uncleanable_count(machine) == 0

    with_a_corrupt_batch(story)


def test_a_new_log_at_the_path_of_an_uncleanable_one_is_compacted() -> None:
    async def story(machine: SimMachine, client: SimClient) -> None:
        await client.ask(DeleteTopicsRequest(topic_names=["patients"], timeout_ms=5_000), 5)
        await asyncio.sleep(1)
        await write_and_erase_a_patient(machine)
        await asyncio.sleep(CLEANING_S)
        assert is_erased(machine)
        assert await uncleanable_count(machine) == 0

    with_a_corrupt_batch(story)
