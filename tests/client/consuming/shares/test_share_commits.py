"""Commits and fetches take turns on a share session, so neither can starve the other."""

import asyncio
from typing import Any

import pytest

from ottla.client import Acknowledgement, ConsumerRecord, Producer
from ottla.client.share_consumer import AcknowledgedOffsets
from tests.client.consuming.shares.test_share_acknowledgements import a_worker
from tests.client.running import run

pytestmark = pytest.mark.integration

TIMEOUT_MS = 10_000


@pytest.mark.parametrize(("concurrency", "count"), [(1, 2), (4, 1), (4, 6)])
def test_a_commit_in_a_handler_returns_on_a_quiet_topic(
    ottla_servers: str, topic: str, concurrency: int, count: int
) -> None:
    async def work() -> None:
        outcomes: list[AcknowledgedOffsets] = []
        committed: list[int] = []

        async def handle(record: ConsumerRecord[Any, int]) -> None:
            await consumer.commit()
            assert any(record.offset in each.offsets and each.error is None for each in outcomes)
            committed.append(record.value)
            if len(committed) == count:
                consumer.stop()

        async with await a_worker(ottla_servers, topic, *range(count)) as consumer:
            consumer.on_acknowledged = outcomes.extend
            await consumer.process(
                handle,
                concurrency=concurrency,
                retry_delays_ms=[],
                handler_timeout_ms=TIMEOUT_MS,
                dead_letter_topic=f"{topic}.failed",
            )
        assert sorted(committed) == [*range(count)]

    run(work)


def test_continuous_commits_do_not_starve_fetching(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        held: asyncio.Queue[ConsumerRecord[Any, int]] = asyncio.Queue()
        has_fetched = asyncio.Event()

        async def handle(record: ConsumerRecord[Any, int]) -> None:
            if record.offset == 3:
                has_fetched.set()
                consumer.stop()
            held.put_nowait(record)
            await has_fetched.wait()

        async def commit_continuously(has_committed: asyncio.Event) -> None:
            record = await held.get()
            while not has_fetched.is_set():
                consumer.acknowledge(record, Acknowledgement.RENEW)  # so that each commit needs a request
                await consumer.commit()
                has_committed.set()

        async with (
            await a_worker(ottla_servers, topic, 0, 1, 2) as consumer,
            Producer(bootstrap_servers=ottla_servers) as producer,
            asyncio.timeout(TIMEOUT_MS / 1000),
            asyncio.TaskGroup() as tasks,
        ):
            tasks.create_task(consumer.process(handle, concurrency=4, dead_letter_topic=f"{topic}.failed"))
            for _ in range(3):
                has_committed = asyncio.Event()
                tasks.create_task(commit_continuously(has_committed))
                await has_committed.wait()
            await producer.send(topic, bytes(8))
            await has_fetched.wait()

    run(work)
