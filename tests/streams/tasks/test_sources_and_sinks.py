"""Tests for how applications choose input timestamps and output partitions."""

from datetime import UTC, datetime, timedelta
from typing import Any
from uuid import uuid4

import pytest

from ottla.client import Admin, Consumer, ConsumerRecord, Producer, UndecodableRecord
from ottla.streams import App, Topic, TopologyTestDriver
from ottla.testing.streams import SimulatedTestDriver
from tests.client.running import run

pytestmark = pytest.mark.integration

TIMES, OUT = Topic("times", key=str, value=int), Topic("out", key=str, value=int)


def value_as_time(record: ConsumerRecord[str, Any]) -> int:
    return int(record.value)


def extracted(time: Any) -> int:
    app = App("app")
    app.stream(TIMES, timestamp=lambda _: time).to(OUT)
    driver = TopologyTestDriver(app)
    driver.send(TIMES, 1, key="a")
    return driver.read_records(OUT)[0].timestamp


def test_results_carry_the_extracted_timestamp() -> None:
    assert extracted(1001) == extracted(datetime(1970, 1, 1, 0, 0, 1, 1000, UTC)) == 1001


@pytest.mark.parametrize("time", [-1, 2**63, 1.5, None, datetime.fromisoformat("2026-01-01")])
def test_a_record_without_a_valid_timestamp_is_undecodable(time: object) -> None:
    with pytest.raises(UndecodableRecord, match="Its timestamp can't be extracted"):
        extracted(time)


def test_a_restored_table_keeps_the_extracted_timestamps() -> None:
    app = App("app", state_store="memory")
    table = app.table(TIMES, name="latest", history=timedelta(hours=1), timestamp=value_as_time, late="drop")
    times = range(80, 0, -10)
    with SimulatedTestDriver(app) as driver:
        for time in times:
            driver.send(TIMES, time, key="a")
        assert [driver.query(table, as_of_ms=time)["a"] for time in times] == list(times)


async def results(app: App, topic: Topic[str, int], count: int) -> list[ConsumerRecord[str, int]]:
    servers = app.settings.bootstrap_servers
    async with app, Consumer(topic, bootstrap_servers=servers, auto_offset_reset="earliest") as consumer:
        return [await anext(aiter(consumer)) for _ in range(count)]


def new_topic() -> Topic[str, int]:
    return Topic(uuid4().hex, key=str, value=int)


def test_topics_are_processed_in_extracted_timestamp_order(ottla_servers: str) -> None:
    even, odd, out = new_topic(), new_topic(), new_topic()
    app = App(uuid4().hex, bootstrap_servers=ottla_servers)
    app.stream(even, odd, timestamp=lambda record: record.value).to(out)

    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            for time in (1, 3, 2, 4):
                await producer.send(odd if time % 2 else even, time, key="a")
        assert [record.value for record in await results(app, out, 4)] == [1, 2, 3, 4]

    run(work)


def test_partitioners_choose_the_task_and_the_output_partition(ottla_servers: str) -> None:
    numbers, out = new_topic(), new_topic()
    app = App(uuid4().hex, bootstrap_servers=ottla_servers)
    spread = app.stream(numbers).repartition("spread", partitions=2, partitioner=lambda _, number: number)
    spread.group_by_key().reduce("sums", int.__add__).to_stream().to(out, partitioner=lambda _, sum_: sum_)

    async def work() -> None:
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await admin.create_topic(out.name, 3)
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            for number in (1, 2, 3, 4):
                await producer.send(numbers, number, key="a")
        partitions = {record.value: record.partition for record in await results(app, out, 4)}
        assert partitions == {1: 1, 2: 2, 1 + 3: 1, 2 + 4: 0}

    run(work)


def test_a_partitioner_must_return_a_number() -> None:
    app = App("app")
    app.stream(TIMES).to(lambda *_: OUT, partitioner=print)  # type: ignore[arg-type]
    with pytest.raises(TypeError, match="returned NoneType instead of an int"):
        TopologyTestDriver(app).send(TIMES, 1, key="a")
