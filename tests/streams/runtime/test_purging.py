"""Tests that applications purge processed records from repartition topics."""

import asyncio

import pytest

from ottla.client import Admin
from ottla.client.core.consumer.settings import EARLIEST
from ottla.protocol.ids import TopicPartition
from tests.client.running import run
from tests.streams.runtime.test_running import WordCount

pytestmark = pytest.mark.integration


def test_processed_records_are_purged_from_repartition_topics(bootstrap: str) -> None:
    async def work() -> None:
        words = WordCount(bootstrap)
        await words.create_input(partitions=1)
        await words.send("hello")
        async with words.app()[0]:
            await words.results(1)
        repartitioned = TopicPartition(f"{words.id}-word-counts-repartition", 0)
        async with words.app()[0], Admin(bootstrap_servers=bootstrap) as admin:
            while not (await admin.find_offsets({repartitioned: EARLIEST})).complete()[repartitioned].offset:
                await asyncio.sleep(0.01)
            await words.send("hello")
            assert await words.results(2) == [("hello", 1), ("hello", 2)]

    run(work)
