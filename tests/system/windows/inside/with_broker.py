"""Tests for the clients on Windows. `test_applications.py` starts the broker and sets the variables."""

import asyncio
import os
import signal
from dataclasses import dataclass
from threading import Thread
from typing import Any
from urllib.request import urlopen
from uuid import uuid4

import pytest
from google.protobuf.duration_pb2 import Duration

from ottla.client import Consumer, Producer, ShareConsumer, Topic, blocking
from ottla.client.schemas import Avro, JsonSchema, Protobuf, SchemaRegistry
from ottla.streams import App

BROKER = os.environ["BROKER"]
ADDRESS = f"localhost:{os.environ['PORT']}"


@dataclass
class Patient:
    name: str


@pytest.fixture
def topic() -> str:
    name = uuid4().hex
    with blocking.Admin(bootstrap_servers=BROKER) as admin:
        admin.create_topic(name)
    return name


def send(topic: Any, value: object, **settings: Any) -> None:
    with blocking.Producer(bootstrap_servers=BROKER, **settings) as producer:
        producer.send(topic, value)


def first_value(topic: Any) -> object:
    with blocking.Consumer(topic, bootstrap_servers=BROKER, isolation_level="read_committed") as consumer:
        return next(iter(consumer)).value


def press_ctrl_c(_: object) -> None:
    """Windows delivers Ctrl-C in a new thread."""
    Thread(target=signal.raise_signal, args=(signal.SIGINT,)).start()


def get(path: str) -> bytes:
    with urlopen(f"http://{ADDRESS}{path}") as response:
        return bytes(response.read())


@pytest.mark.parametrize("codec", ["none", "gzip", "snappy", "lz4", "zstd"])
def test_a_large_record_survives_a_round_trip(codec: str, topic: str) -> None:
    value = os.urandom(500_000)
    send(topic, value, compression_type=codec)
    assert first_value(topic) == value


def test_only_a_committed_transaction_is_read(topic: str) -> None:
    with blocking.Producer(bootstrap_servers=BROKER, transactional_id=topic) as producer:
        producer.begin_transaction()
        producer.send(topic, b"aborted")
        producer.abort_transaction()
        with producer.transaction():
            producer.send(topic, b"committed")
    assert first_value(topic) == b"committed"


@pytest.mark.parametrize(
    ("serde", "arguments", "value"),
    [
        (Avro, ('"string"', str), "Muñoz"),
        (JsonSchema, (Patient,), Patient("病院")),
        (Protobuf, (Duration,), Duration(seconds=7)),
    ],
)
def test_a_value_with_a_schema_survives_a_round_trip(
    serde: Any, arguments: tuple[object, ...], value: object, topic: str
) -> None:
    typed = Topic(topic, value=serde(SchemaRegistry(os.environ["REGISTRY"]), *arguments))
    send(typed, value)
    assert first_value(typed) == value


def test_ctrl_c_stops_a_blocking_service(topic: str) -> None:
    send(topic, b"one")
    consumer = blocking.Consumer(
        topic, bootstrap_servers=BROKER, group_id=topic, auto_offset_reset="earliest"
    )
    with consumer, consumer.stop_on_signals():
        consumer.process(press_ctrl_c)


def test_ctrl_c_stops_an_asyncio_service(topic: str) -> None:
    async def serve() -> None:
        consumer = Consumer(topic, bootstrap_servers=BROKER, group_id=topic, auto_offset_reset="earliest")
        async with consumer:
            with consumer.stop_on_signals():
                await consumer.process(press_ctrl_c)

    send(topic, b"one")
    asyncio.run(serve())


def test_a_share_consumer_receives_records(topic: str) -> None:
    async def receive() -> object:
        async with (
            Producer(bootstrap_servers=BROKER) as producer,
            ShareConsumer(topic, bootstrap_servers=BROKER, group_id=topic) as consumer,
        ):
            while not (records := await consumer.poll(timeout_ms=200)):
                await producer.send(topic, b"scan")
            return records[0].value

    assert asyncio.run(receive()) == b"scan"


def test_a_consumer_serves_its_health_and_metrics(topic: str) -> None:
    with blocking.Consumer(topic, bootstrap_servers=BROKER, application_server=ADDRESS):
        assert get("/health")
        assert b"kafka_consumer" in get("/metrics")


def test_a_streams_application_serves_its_health_and_metrics(topic: str) -> None:
    app = App(topic, bootstrap_servers=BROKER, application_server=ADDRESS)
    app.table(Topic(topic, key=str, value=str), name="beds")

    async def scrape() -> None:
        async with app:
            assert await asyncio.to_thread(get, "/health")
            assert b"kafka_stream" in await asyncio.to_thread(get, "/metrics")

    asyncio.run(scrape())
