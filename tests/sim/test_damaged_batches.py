"""Tests that a corrupt batch affects only consumers of its own partition."""

import asyncio
import logging
from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.records.batch import HEADER_SIZE, MAGIC_AT
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from ottla.server.core.log.batches.origin import Origin
from ottla.sim.checkers.whole_node import partitions_of
from ottla.sim.history import History
from ottla.sim.world import SimWorld
from tests.sim.scenarios.client import SimClient
from tests.sim.scenarios.single_node import single_node
from tests.sim.scenarios.workloads.topic_setup import create_topic

LENGTH_AT = 8


def responses(request: Message, version: int, *, byte: int, bit: int) -> dict[int, Any]:
    """Send `request` for two partitions, after flipping a bit of the second batch of `t-0`."""
    world = SimWorld(1)
    machine = single_node(world)
    found: dict[int, Any] = {}

    async def live() -> None:
        await machine.start()
        await create_topic("t", 2, {}, History())
        for index in (0, 1):
            partition = partitions_of(machine.running).find("t", index)
            assert partition is not None
            for number in range(3):
                batch = build_batch([Record(0, 1_000 + number, None, b"%d" % number)])
                partition.append(batch, machine.clock.now(), Origin.CLIENT, 1)
        await asyncio.sleep(1)  # for the fsync
        machine.disk.flip("/data/t-0/00000000000000000000.log", len(batch) + byte, bit)
        client = SimClient("reader")
        response = await client.ask(request, version)
        (topic,) = response.responses if isinstance(request, FetchRequest) else response.topics
        found.update({each.partition_index: each for each in topic.partitions})
        client.close()
        await machine.stop()

    world.run(live())
    return found


DAMAGE = pytest.mark.parametrize(
    ("byte", "bit"),
    [
        pytest.param(MAGIC_AT, 3, id="magic 10"),
        pytest.param(LENGTH_AT, 6, id="a length beyond the end"),
        pytest.param(LENGTH_AT, 7, id="a negative length"),
    ],
)


@DAMAGE
def test_a_fetch_reports_the_corrupt_partition_and_reads_the_others(
    byte: int, bit: int, caplog: pytest.LogCaptureFixture
) -> None:
    wanted = [FetchPartition(partition=n, fetch_offset=1, partition_max_bytes=10_000) for n in (0, 1)]
    request = FetchRequest(min_bytes=1, session_epoch=-1, topics=[FetchTopic(topic="t", partitions=wanted)])
    found = responses(request, 12, byte=byte, bit=bit)
    assert found[0].error_code == ErrorCode.CORRUPT_MESSAGE
    assert len(found[1].records) > 2 * HEADER_SIZE
    (logged,) = [record for record in caplog.records if record.levelno == logging.ERROR]
    assert "on partition t-0: " in logged.message
    assert "/data/t-0/00000000000000000000.log" in logged.message


@DAMAGE
def test_a_timestamp_lookup_reports_the_corrupt_partition_and_serves_the_others(byte: int, bit: int) -> None:
    wanted = [ListOffsetsPartition(partition_index=n, timestamp=1_002) for n in (0, 1)]
    request = ListOffsetsRequest(topics=[ListOffsetsTopic(name="t", partitions=wanted)])
    found = responses(request, 7, byte=byte, bit=bit)
    assert found[0].error_code == ErrorCode.CORRUPT_MESSAGE
    assert found[1].offset == 2
