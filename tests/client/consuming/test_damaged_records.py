"""Consumers deliver the records before a damaged batch, and then raise an error that names it."""

import asyncio
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ottla.client import Admin, Consumer, ConsumerRecord, ShareConsumer, TopicPartition
from ottla.client.connecting.cluster import cluster_of
from ottla.client.dead_letters.fetching import fetch, find_topic
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError
from ottla.testing import Kafka
from tests.client.running import run
from tests.support.damaged_topic import ERROR, INTACT, PLACES, TOPIC, damaged_topic

pytestmark = pytest.mark.integration

PARTITION = TopicPartition(TOPIC, 0)


@pytest.fixture(params=PLACES)
def kafka(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Kafka]:
    with damaged_topic(tmp_path, request.param) as running:
        running.topic(name="failed")
        yield running


def test_each_poll_at_the_damage_raises_an_error(kafka: Kafka) -> None:
    async def work() -> None:
        async with Consumer(TOPIC, bootstrap_servers=kafka.bootstrap) as consumer:
            assert [record.value for record in await consumer.poll()] == INTACT
            for _ in range(2):
                with pytest.raises(ApiError, match=ERROR):
                    await consumer.poll()

    run(work)


def test_process_commits_the_records_before_the_damage_and_writes_no_dead_letter(kafka: Kafka) -> None:
    handled: list[bytes] = []

    async def handle(records: list[ConsumerRecord[Any, Any]]) -> None:
        handled.extend(record.value for record in records)

    async def work() -> None:
        async with Consumer(TOPIC, bootstrap_servers=kafka.bootstrap, group_id="ward") as consumer:
            with pytest.raises(ApiError, match=ERROR):
                await consumer.process(handle, batch_size=100, batch_wait_ms=300, dead_letter_topic="failed")
        async with Admin(bootstrap_servers=kafka.bootstrap) as admin:
            assert (await admin.fetch_group_offsets("ward"))[PARTITION].offset == 3

    run(work)
    assert handled == INTACT
    assert kafka.read("failed") == []


async def join_share_group(kafka: Kafka) -> ShareConsumer:
    async with Admin(bootstrap_servers=kafka.bootstrap) as admin:
        group = ConfigResource(ConfigResourceType.GROUP, "ward")
        await admin.alter_configs(group, {"share.auto.offset.reset": "earliest"}, [])
    return ShareConsumer(TOPIC, bootstrap_servers=kafka.bootstrap, group_id="ward")


def test_a_share_consumer_raises_an_error_instead_of_retrying(kafka: Kafka) -> None:
    async def read(consumer: ShareConsumer) -> None:
        async for _ in consumer:
            pass

    async def work() -> None:
        async with await join_share_group(kafka) as consumer:
            with pytest.raises(ApiError, match=r"doses-0.*`ottla status`"):
                await read(consumer)

    run(work)


def test_a_share_consumer_finishes_the_records_before_the_damage_and_then_fails(kafka: Kafka) -> None:
    handled: list[bytes] = []

    async def handle(record: ConsumerRecord[Any, Any]) -> None:
        await asyncio.sleep(0.05)  # still running when the next fetch returns
        handled.append(record.value)

    async def work() -> None:
        async with await join_share_group(kafka) as consumer:
            with pytest.raises(ApiError, match=r"doses-0.*`ottla status`"):
                await consumer.process(handle, concurrency=10, dead_letter_topic="failed")

    run(work)
    assert set(INTACT) <= set(handled)
    assert kafka.read("failed") == []


def test_a_damaged_dead_letter_is_not_mistaken_for_an_outage(kafka: Kafka) -> None:
    async def work() -> None:
        async with Admin(bootstrap_servers=kafka.bootstrap) as admin:
            await find_topic(cluster_of(admin), TOPIC)
            with pytest.raises(ApiError, match=ERROR):
                await fetch(cluster_of(admin), PARTITION, 3)

    run(work)
