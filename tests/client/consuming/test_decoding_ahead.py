"""Consumers limit the bytes that they decompress ahead of the application."""

import tracemalloc
from collections.abc import AsyncIterator
from typing import Any

import pytest

from ottla.client import Admin, Consumer, ConsumerRecord, Producer, ShareConsumer
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from tests.client.running import run

pytestmark = pytest.mark.integration

MIB = 2**20
SCANS = 40
SCAN_BYTES = 4 * MIB


async def write(servers: str, topic: str, count: int, size: int) -> None:
    settings: dict[str, Any] = {"compression_type": "zstd", "max_request_size": 2 * SCAN_BYTES}
    async with Producer(bootstrap_servers=servers, **settings) as producer:
        for number in range(count):
            await producer.enqueue(topic, bytes(size), key=b"%d" % number, partition=0)
    async with Admin(bootstrap_servers=servers) as admin:
        group = ConfigResource(ConfigResourceType.GROUP, topic)
        await admin.alter_configs(group, {"share.auto.offset.reset": "earliest"}, [])


async def polled(consumer: Any) -> AsyncIterator[ConsumerRecord[Any, Any]]:
    while True:
        for record in await consumer.poll():
            yield record


@pytest.mark.parametrize("read", [aiter, polled])
@pytest.mark.parametrize("kind", [Consumer, ShareConsumer])
def test_a_small_fetch_of_huge_records_is_not_decompressed_at_once(
    ottla_servers: str, topic: str, kind: Any, read: Any
) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, SCANS, SCAN_BYTES)
        seen = []
        tracemalloc.start()
        try:
            async with kind(topic, bootstrap_servers=ottla_servers, group_id=topic) as consumer:
                async for record in read(consumer):
                    seen.append((record.key, len(record.value)))
                    if len(seen) == SCANS:
                        break
            _, peak = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()

        assert seen == [(b"%d" % number, SCAN_BYTES) for number in range(SCANS)]
        assert peak < SCANS * SCAN_BYTES / 2

    run(work)


def test_polls_of_ordinary_records_stay_full_however_much_has_been_read(
    ottla_servers: str, topic: str
) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, 3_000, 20_000)
        async with Consumer(topic, bootstrap_servers=ottla_servers) as consumer:
            assert [len(await consumer.poll(max_records=300)) for _ in range(10)] == [300] * 10

    run(work)
