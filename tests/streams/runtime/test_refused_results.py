"""Tests that a record whose result is rejected by a broker can be skipped like any other failed record."""

import asyncio
from typing import Any
from uuid import uuid4

import pytest

from ottla.client import Admin, Consumer, MetricName, Producer
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError
from ottla.streams import App, Topic, log_and_continue
from tests.client.running import run
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration

YEAR_2200_MS = 7_258_118_400_000
REFUSED = {
    b"large": "larger than 2000 bytes",
    b"future": "message.timestamp.after.max.ms",
    b"no key": "no key",
}


async def prepared_app(bootstrap: str, *lines: bytes, **settings: Any) -> App:
    """Return an application that has these lines to process. Its topic refuses the results of `REFUSED`."""
    name = f"app-{uuid4().hex}"
    async with Admin(bootstrap_servers=bootstrap) as admin, Producer(bootstrap_servers=bootstrap) as producer:
        await admin.create_topic(
            f"{name}-out", 1, configs={"max.message.bytes": "2000", "cleanup.policy": "compact"}
        )
        await admin.create_topic(name, 1)
        for line in lines:
            await producer.send(name, line, key=None if line == b"no key" else b"ana")
    app = App(name, bootstrap_servers=bootstrap, retry_delays_ms=[100, 1_000, 10_000], **settings)
    stream = app.stream(
        Topic(name), timestamp=lambda record: YEAR_2200_MS if record.value == b"future" else 1
    )
    stream.map_values(lambda line: b"x" * 3000 if line == b"large" else line).to(Topic(f"{name}-out"))
    return app


async def read_until(bootstrap: str, topic: str, last: bytes) -> list[Any]:
    async with Consumer(
        topic, bootstrap_servers=bootstrap, auto_offset_reset="earliest", isolation_level="read_committed"
    ) as consumer:
        records: list[Any] = []
        while not records or records[-1].value != last:
            records += await consumer.poll()
        return records


@pytest.mark.parametrize("guarantee", ["exactly_once_v2", "at_least_once"])
@pytest.mark.parametrize("line", REFUSED)
def test_only_the_record_with_the_rejected_result_is_skipped(
    bootstrap: str, line: bytes, guarantee: str
) -> None:
    async def work() -> None:
        failed = f"failed-{uuid4().hex}"
        settings = {"dead_letter_topic": failed, "processing_guarantee": guarantee}
        async with await prepared_app(bootstrap, b"first", line, b"last", **settings) as app:
            (letter,) = await read_until(bootstrap, failed, line)
            results = await read_until(bootstrap, f"{app.topology.application_id}-out", b"last")
        assert REFUSED[line] in dict(letter.headers)["__streams.errors.message"].decode()
        assert {record.value for record in results} == {b"first", b"last"}

    run(work)


def test_results_are_written_again_once_the_topic_size_limit_is_raised(ottla_servers: str) -> None:
    async def work() -> None:
        failed = f"failed-{uuid4().hex}"
        settings = {"dead_letter_topic": failed, "metadata_max_age_ms": 50}
        async with (
            await prepared_app(ottla_servers, b"large", **settings) as app,
            Admin(bootstrap_servers=ottla_servers) as admin,
            Producer(bootstrap_servers=ottla_servers) as producer,
        ):
            name = app.topology.application_id
            await read_until(ottla_servers, failed, b"large")
            results = ConfigResource(ConfigResourceType.TOPIC, f"{name}-out")
            await admin.alter_configs(results, {"max.message.bytes": "10000"}, [])
            reading = asyncio.create_task(read_until(ottla_servers, results.name, b"x" * 3000))
            while not reading.done():
                await producer.send(name, b"large", key=b"ana")
            assert reading.result()

    run(work)


def test_a_rejected_result_does_not_affect_the_state_when_transactions_are_off(ottla_servers: str) -> None:
    async def work() -> None:
        name = f"app-{uuid4().hex}"
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await admin.create_topic(f"{name}-out", 1, configs={"max.message.bytes": "2000"})
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            for line in (b"x" * 3000, b"last"):
                await producer.send(name, line, key=b"ana")
        app = App(
            name,
            bootstrap_servers=ottla_servers,
            processing_guarantee="at_least_once",
            commit_interval_ms=1,
            error_handler=log_and_continue,
            retry_delays_ms=[],
        )
        app.stream(Topic(name, value=bytes)).group_by_key().reduce("all", bytes.__add__).to(
            Topic(f"{name}-out")
        )
        async with app:
            await read_until(ottla_servers, f"{name}-out", b"last")

    run(work)


def test_a_dead_letter_gets_a_key_if_its_topic_needs_one(ottla_servers: str) -> None:
    async def work() -> None:
        failed = f"failed-{uuid4().hex}"
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await admin.create_topic(failed, 1, configs={"cleanup.policy": "compact"})
        async with await prepared_app(ottla_servers, b"no key", dead_letter_topic=failed):
            (letter,) = await read_until(ottla_servers, failed, b"no key")
        assert letter.key.endswith(b"-0, offset 0")

    run(work)


def test_a_rejected_result_stops_the_application_if_there_is_no_handler(ottla_servers: str) -> None:
    async def work() -> None:
        async with await prepared_app(ottla_servers, b"large") as app:
            await wait_until_async(
                lambda: not app.metrics()[MetricName("alive-stream-threads", "stream-metrics")]
            )

    with pytest.raises(ApiError, match="larger than"):
        run(work)
