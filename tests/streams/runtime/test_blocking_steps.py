"""Tests for steps that block the event loop, for example with a request to a slow service."""

import asyncio
import time
from threading import Event
from uuid import uuid4

import pytest

from ottla.client import Admin, Consumer, Producer
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.streams import App, Topic
from tests.client.running import run

pytestmark = pytest.mark.integration

_ORDERS = ("blood count", "x-ray")
_SESSION_MS, _TRANSACTION_MS, _BLOCKED_S = 1_000, 800, 1.2


class SlowService:
    """An application whose step blocks, and the topics that it uses."""

    def __init__(self, bootstrap: str) -> None:
        self._id, self._bootstrap = f"slow-{uuid4().hex}", bootstrap
        self._orders, self._results = (Topic(f"{self._id}-{end}", value=str) for end in ("in", "out"))
        self.calls: list[str] = []
        """The arguments of all calls of the step."""

    async def create(self) -> None:
        """Create the topics, and write a record to each partition."""
        async with Admin(bootstrap_servers=self._bootstrap) as admin:
            await admin.create_topic(self._orders.name, len(_ORDERS))
            await admin.create_topic(self._results.name, 1)
            group = ConfigResource(ConfigResourceType.GROUP, self._id)
            await admin.alter_configs(group, {"streams.session.timeout.ms": str(_SESSION_MS)}, [])
        async with Producer(bootstrap_servers=self._bootstrap) as producer:
            for partition, order in enumerate(_ORDERS):
                await producer.send(self._orders, order, partition=partition)

    def app(self, max_poll_interval_ms: int = 300_000) -> App:
        app = App(
            self._id,
            bootstrap_servers=self._bootstrap,
            transaction_timeout_ms=_TRANSACTION_MS,
            max_poll_interval_ms=max_poll_interval_ms,
        )
        app.stream(self._orders).map_values(self._call, value=str).to(self._results)
        return app

    def _call(self, order: str) -> str:
        self.calls.append(order)
        self.block()
        return order.upper()

    def block(self) -> None:
        time.sleep(_BLOCKED_S)

    async def results(self) -> set[str]:
        """Wait until each order has its result, and return the results. Each of them is there once."""
        async with Consumer(
            self._results,
            bootstrap_servers=self._bootstrap,
            auto_offset_reset="earliest",
            isolation_level="read_committed",
        ) as consumer:
            found: list[str] = []
            while len(found) < len(_ORDERS):
                found += [record.value for record in await consumer.poll()]
            assert await consumer.poll(timeout_ms=300) == []
            assert len(found) == len(_ORDERS)
            return set(found)


def test_steps_that_block_for_longer_than_all_timeouts_keep_their_tasks(bootstrap: str) -> None:
    async def work() -> None:
        service = SlowService(bootstrap)
        await service.create()
        async with service.app():
            assert await service.results() == {"BLOOD COUNT", "X-RAY"}
        assert sorted(service.calls) == ["blood count", "x-ray"]

    run(work)


def test_a_step_that_blocks_for_longer_than_the_poll_interval_loses_its_task(bootstrap: str) -> None:
    """Another process then processes the records. The blocked one continues later, but commits nothing."""
    is_blocked, is_free = Event(), Event()

    class StuckOnce(SlowService):
        def block(self) -> None:
            if not is_blocked.is_set():
                is_blocked.set()
                assert is_free.wait(30)

    async def work() -> None:
        service = StuckOnce(bootstrap)
        await service.create()

        async def run_stuck() -> None:
            async with service.app(max_poll_interval_ms=300):
                assert await asyncio.to_thread(is_free.wait, 30)

        stuck = asyncio.create_task(asyncio.to_thread(asyncio.run, run_stuck()))
        assert await asyncio.to_thread(is_blocked.wait, 30)
        async with service.app():
            await service.results()
            is_free.set()
            await stuck
            assert await service.results() == {"BLOOD COUNT", "X-RAY"}

    run(work)
