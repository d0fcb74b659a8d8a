"""Tests that topics whose names differ only in case can't share a log directory on a case-insensitive
disk."""

import asyncio
import logging
from collections.abc import Awaitable, Callable

import pytest

from ottla.host.ports import Done
from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import format_uuid
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.alter_replica_log_dirs_request import (
    AlterReplicaLogDir,
    AlterReplicaLogDirsRequest,
    AlterReplicaLogDirTopic,
)
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest
from ottla.sim.checkers.whole_node import broker_of, partitions_of
from ottla.sim.disk import SimDisk
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld
from tests.server.requests.node_in_process import a_produce_request
from tests.sim.scenarios.client import SimClient
from tests.sim.scenarios.single_node import single_node


class CaseInsensitiveDisk(SimDisk):
    """Finds a directory by any spelling, and lists it as it was created."""

    def _resolve(self, path: str) -> str:
        return next((known for known in self._dirs if known.lower() == path.lower()), path)

    def is_dir(self, path: str) -> bool:
        return super().is_dir(self._resolve(path))

    def make_dir(self, path: str) -> None:
        super().make_dir(self._resolve(path))

    def list(self, path: str) -> list[str]:
        return super().list(self._resolve(path))


def run(
    story: Callable[[SimMachine], Awaitable[None]],
    disk: type[SimDisk] = CaseInsensitiveDisk,
    log_dirs: str = "/data",
) -> None:
    """Run `story` on a node that has one record in `admissions`, and has just created `Admissions`."""
    world = SimWorld(1)
    machine = single_node(world, {"log.dirs": log_dirs})
    machine.disk = disk(world.loop, world.random, world.trace)
    machine.format(format_uuid(world.entropy.uuid()), standalone=True)

    async def live() -> None:
        await machine.start()
        await change(creation("admissions"), 5)
        assert await produce(machine, "admissions") == (ErrorCode.NONE, 0)
        await change(creation("Admissions"), 5)
        assert not machine.halted
        await story(machine)
        await machine.stop()

    world.run(live())


def creation(topic: str) -> CreateTopicsRequest:
    return CreateTopicsRequest(
        topics=[CreatableTopic(name=topic, num_partitions=1, replication_factor=1)], timeout_ms=5_000
    )


async def change(request: Message, version: int) -> None:
    client = SimClient("operator")
    await client.ask(request, version)
    client.close()
    await asyncio.sleep(2)


async def produce(machine: SimMachine, name: str) -> tuple[int, int]:
    """Write one record, and return the error code and the offset."""
    topic = broker_of(machine.running).image.topics.by_name(name)
    assert topic is not None
    client = SimClient("writer")
    response = await client.ask(a_produce_request(topic.id), 13)
    client.close()
    (result,) = response.responses[0].partition_responses
    return result.error_code, result.base_offset


def test_only_the_conflicting_partition_fails_both_before_and_after_a_restart(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def story(machine: SimMachine) -> None:
        (error,) = [record.message for record in caplog.records if record.levelno == logging.ERROR]
        assert "The topics Admissions and admissions differ only in case" in error
        assert "keep only one" in error
        for offset in (1, 2):
            assert await produce(machine, "Admissions") == (ErrorCode.KAFKA_STORAGE_ERROR, -1)
            assert await produce(machine, "admissions") == (ErrorCode.NONE, offset)
            await machine.stop()
            await machine.start()

    run(story)


@pytest.mark.parametrize(
    ("deleted", "kept", "records"), [("Admissions", "admissions", 1), ("admissions", "Admissions", 0)]
)
def test_deleting_either_conflicting_topic_makes_the_other_usable(
    deleted: str, kept: str, records: int
) -> None:
    async def story(machine: SimMachine) -> None:
        await change(DeleteTopicsRequest(topic_names=[deleted], timeout_ms=5_000), 5)
        await machine.stop()
        await machine.start()
        assert await produce(machine, kept) == (ErrorCode.NONE, records)

    run(story)


def test_a_new_topic_waits_until_the_deleted_topic_directory_is_renamed() -> None:
    class SlowDisk(CaseInsensitiveDisk):
        def change_later(self, work: Callable[[], None], done: Done) -> None:
            asyncio.get_running_loop().call_later(3, super().change_later, work, done)

    async def story(machine: SimMachine) -> None:
        await change(DeleteTopicsRequest(topic_names=["admissions", "Admissions"], timeout_ms=5_000), 5)
        await change(creation("ADMISSIONS"), 5)
        await asyncio.sleep(10)
        assert await produce(machine, "ADMISSIONS") == (ErrorCode.NONE, 0)

    run(story, SlowDisk)


def test_moving_a_log_next_to_the_conflicting_topic_fails_and_both_stay_available() -> None:
    async def story(machine: SimMachine) -> None:
        topics = [AlterReplicaLogDirTopic(name="Admissions", partitions=[0])]
        await change(AlterReplicaLogDirsRequest(dirs=[AlterReplicaLogDir(path="/data", topics=topics)]), 2)
        directories = {partition.log.directory for partition in partitions_of(machine.running)}
        assert directories == {"/data/admissions-0", "/more/Admissions-0"}
        assert await produce(machine, "admissions") == (ErrorCode.NONE, 1)
        assert await produce(machine, "Admissions") == (ErrorCode.NONE, 0)

    run(story, log_dirs="/data,/more")


def test_a_case_sensitive_disk_holds_both_topics() -> None:
    async def story(machine: SimMachine) -> None:
        assert await produce(machine, "Admissions") == (ErrorCode.NONE, 0)

    run(story, SimDisk)
