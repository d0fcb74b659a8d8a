"""With `application_server`, a worker serves probes and metrics."""

import asyncio
import socket
from functools import partial
from typing import Any
from urllib.error import HTTPError
from urllib.request import urlopen

import pytest

from ottla.client import ConnectionFailed, Consumer, ShareConsumer, Supervisor
from tests.client.consuming.processing.test_processing import Record, a_consumer, write
from tests.client.consuming.shares.test_share_consumer import prepare
from tests.client.running import run
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration


@pytest.fixture
def address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return f"127.0.0.1:{server.getsockname()[1]}"


async def get(address: str, path: str) -> tuple[int, str]:
    def request() -> tuple[int, str]:
        try:
            with urlopen(f"http://{address}{path}", timeout=30) as response:
                return response.status, response.read().decode()
        except HTTPError as error:
            with error:
                return error.code, error.read().decode()

    return await asyncio.to_thread(request)


@pytest.mark.parametrize("class_", [Consumer, ShareConsumer])
def test_a_stalled_worker_is_live_but_not_ready_and_counts_its_dead_letters(
    ottla_servers: str, topic: str, address: str, class_: Any
) -> None:
    async def handle(record: Record) -> None:
        raise ValueError if record.offset == 0 else ConnectionError

    async def work() -> None:
        await prepare(ottla_servers, topic, 1, 2)
        async with class_(
            topic,
            bootstrap_servers=ottla_servers,
            group_id=topic,
            application_server=address,
            stall_timeout_ms=2_000,
        ) as consumer:
            processing = asyncio.create_task(
                consumer.process(handle, retry_delays_ms=[], dead_letter_topic=f"{topic}.failed")
            )
            await wait_until_async(
                lambda: consumer.health.status == "stalled" and consumer.health.waiting_records[0].offset == 1
            )
            assert await get(address, "/ready") == (503, "stalled\n")
            assert await get(address, "/health") == (200, "stalled\n")
            _, metrics = await get(address, "/metrics")
            assert f'kafka_consumer_metrics_processing_dead_letter_total{{group_id="{topic}"}} 1' in metrics
            assert "kafka_consumer_metrics_processing_time_ns_total" in metrics
            consumer.stop()
            await processing

    run(work)


def test_a_supervisor_serves_all_its_consumers(ottla_servers: str, topic: str, address: str) -> None:
    async def work() -> None:
        supervisor = Supervisor(application_server=address)
        for name in (topic, f"{topic}.2"):
            await write(ottla_servers, name, b"1")
            consumer = a_consumer(ottla_servers, name)
            supervisor.add(consumer, partial(consumer.process, print))
        async with supervisor:
            await wait_until_async(lambda: supervisor.health.is_ready)
            assert await get(address, "/ready") == (200, "running\n")
            assert (await get(address, "/metrics"))[1].count("processing_stalled{") == 2

    run(work)


def test_the_error_for_a_port_in_use_names_the_setting(ottla_servers: str, address: str) -> None:
    async def work() -> None:
        settings: dict[str, Any] = {"bootstrap_servers": ottla_servers, "application_server": address}
        async with Consumer([], **settings):
            with pytest.raises(OSError, match="Choose another application_server"):
                await Consumer([], **settings).start()

    run(work)


def test_a_failed_startup_releases_the_port(address: str) -> None:
    async def work() -> None:
        for _ in range(2):
            with pytest.raises(ConnectionFailed):
                await Consumer(
                    "t",
                    bootstrap_servers="127.0.0.1:1",
                    application_server=address,
                    socket_connection_setup_timeout_ms=100,
                ).start()

    run(work)
