"""Tests for the brokers that `ottla.testing` provides for application tests."""

import asyncio
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer, Producer

from ottla.client import Producer as OurProducer
from ottla.client import Topic
from ottla.client.blocking import Admin
from ottla.client.schemas import JsonSchema, SchemaRegistry
from ottla.protocol.errors import ApiError
from ottla.testing import Kafka, broker
from ottla.testing.brokers import broker_process
from tests.client.schemas.schema_registry import schema_registry
from tests.support.waiting import wait_until

pytest_plugins = ["ottla.testing.plugin"]


@dataclass
class Order:
    patient: str


orders = Topic("orders", key=str, value=Order)


@pytest.mark.parametrize("kind", ["kafka", "kafka_process"])
def test_produced_records_can_be_read(kind: str, request: pytest.FixtureRequest) -> None:
    running: Kafka = request.getfixturevalue(kind)
    topic = running.topic(partitions=2, cleanup_policy="compact")
    running.produce(topic, b"1", b"2", key=b"k", partition=1)
    assert [(each.key, each.value) for each in running.read(topic, 2)] == [(b"k", b"1"), (b"k", b"2")]


@pytest.mark.integration
def test_clients_can_connect(kafka: Kafka, kafka_topic: str) -> None:
    producer = Producer({"bootstrap.servers": kafka.bootstrap})
    producer.produce(kafka_topic, b"hello")
    assert producer.flush(10) == 0
    consumer = Consumer(
        {"bootstrap.servers": kafka.bootstrap, "group.id": "g", "auto.offset.reset": "earliest"}
    )
    consumer.subscribe([kafka_topic])
    [message] = consumer.consume(1, 10)
    consumer.close()
    assert message.value() == b"hello"


def test_a_read_timeout_error_reports_the_record_count(kafka: Kafka, kafka_topic: str) -> None:
    kafka.produce(kafka_topic, b"1")
    with pytest.raises(TimeoutError, match=rf"Topic {kafka_topic} has 1 of 2 records after 0\.2 s"):
        kafka.read(kafka_topic, 2, timeout_ms=200)


def test_a_read_error_names_the_missing_topic(kafka: Kafka) -> None:
    with pytest.raises(TimeoutError, match="Topic absent does not exist"):
        kafka.read("absent", 1, timeout_ms=200)


@pytest.mark.parametrize(("value", "key"), [("text", None), (1, None), ([b"a"], None), (b"a", "key")])
def test_only_bytes_can_be_produced(kafka: Kafka, kafka_topic: str, value: Any, key: Any) -> None:
    with pytest.raises(
        TypeError, match=r"Keys and values must be bytes, like b'text' or 'text'\.encode\(\), not"
    ):
        kafka.produce(kafka_topic, value, key=key)


def test_records_from_a_typed_topic_are_deserialized_to_its_types(kafka: Kafka) -> None:
    topic = kafka.topic(like=orders)
    kafka.produce(topic, Order("ana"), Order("luis"), key="doctor")
    records = kafka.read(topic, 2)
    assert [(each.key, each.value) for each in records] == [
        ("doctor", Order("ana")),
        ("doctor", Order("luis")),
    ]


def test_a_topic_can_have_a_fixed_name(kafka: Kafka) -> None:
    assert kafka.topic(2, name="appointments") == "appointments"
    kafka.produce("appointments", b"ana", partition=1)

    typed = kafka.topic(name="orders", like=orders)
    kafka.produce(orders, Order("ana"), key="doctor")
    assert kafka.read(typed, 1)[0].value == Order("ana")


@pytest.mark.parametrize(
    ("name", "error", "message"),
    [("taken", ApiError, "already exists"), ("", ApiError, "empty"), (orders, TypeError, "as `like`")],
)
def test_an_unusable_topic_name_is_rejected(
    kafka: Kafka, name: Any, error: type[Exception], message: str
) -> None:
    kafka.topic(name="taken")
    with pytest.raises(error, match=message):
        kafka.topic(name=name)


def test_records_can_have_registered_schemas(kafka: Kafka) -> None:
    with schema_registry() as url:
        topic = kafka.topic(like=Topic("orders", value=JsonSchema(SchemaRegistry(url), Order)))
        kafka.produce(topic, Order("ana"))
        assert kafka.read(topic, 1)[0].value == Order("ana")


@pytest.mark.parametrize("value", [Order(patient=7), {"patient": "ana"}, None])  # type: ignore[arg-type]
def test_records_of_the_wrong_type_are_rejected_immediately(kafka: Kafka, value: Any) -> None:
    with pytest.raises(TypeError, match="orders"):
        kafka.produce(orders, value, key="doctor")


def test_all_committed_records_of_a_topic_can_be_read(kafka: Kafka) -> None:
    topic = kafka.topic(partitions=2)
    assert kafka.read(topic) == []

    async def write() -> None:
        async with OurProducer(bootstrap_servers=kafka.bootstrap, transactional_id=topic) as producer:
            async with producer.transaction():
                await producer.enqueue(topic, b"committed", partition=0)
            producer.begin_transaction()
            await producer.send(topic, b"aborted", partition=0)
            await producer.abort_transaction()

    asyncio.run(write())
    kafka.produce(topic, b"plain", partition=1)
    assert sorted(record.value or b"" for record in kafka.read(topic)) == [b"committed", b"plain"]


def test_a_service_runs_until_the_end_of_the_block(kafka: Kafka) -> None:
    events = []

    async def serve() -> None:
        events.append("started")
        try:
            await asyncio.Event().wait()
        finally:
            events.append("stopped")

    with kafka.running(serve()):
        events.append("tested")
    assert events == ["started", "tested", "stopped"]


def test_a_service_error_is_raised_at_the_end_of_the_block(kafka: Kafka) -> None:
    async def serve() -> None:
        raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError), kafka.running(serve()):
        kafka.topic()


@pytest.mark.parametrize("error", [NameError("typo"), SystemExit(2)], ids=repr)
def test_a_waiting_read_raises_the_service_error(kafka: Kafka, error: BaseException) -> None:
    async def serve() -> None:
        await asyncio.to_thread(kafka.produce, "results", b"first")
        raise error

    with pytest.raises(type(error)), kafka.running(serve()), pytest.raises(type(error)) as raised:
        kafka.read("results", 2, timeout_ms=5000)

    assert raised.value is error
    assert raised.value.__context__ is None
    assert len(kafka.read("results")) == 1, "the failure ends with its block"


def test_a_service_that_returns_does_not_fail_a_read(kafka: Kafka) -> None:
    with kafka.running(asyncio.sleep(0)), pytest.raises(TimeoutError):
        kafka.read("results", 1, timeout_ms=100)


@pytest.mark.parametrize("value", [b"first", b"second"])
def test_a_test_does_not_see_records_from_another_test(kafka: Kafka, value: bytes) -> None:
    kafka.produce("fixed-name", value)
    assert [record.value for record in kafka.read("fixed-name")] == [value]


def test_a_record_for_a_missing_partition_is_rejected(kafka: Kafka, kafka_topic: str) -> None:
    with pytest.raises(ApiError, match=r"Partition 5 of topic .* with partition count 1 is not present"):
        kafka.produce(kafka_topic, b"a", partition=5)


def test_the_right_name_is_suggested_for_a_misspelt_configuration(kafka: Kafka) -> None:
    misspelt: dict[str, Any] = {"partitons": 3}
    with pytest.raises(TypeError, match=r"Unknown configuration partitons\. Did you mean partitions\?"):
        kafka.topic(**misspelt)
    with (
        pytest.raises(TypeError, match=r"Did you mean num_partitions\?"),
        broker(num_partitons=3),
    ):
        pass


def test_configurations_may_be_numbers_and_booleans(kafka: Kafka) -> None:
    assert kafka.topic(retention_ms=1_000, preallocate=True)


def test_a_read_waits_until_an_application_creates_the_topic(kafka: Kafka) -> None:
    with ThreadPoolExecutor() as pool:
        reading = pool.submit(kafka.read, "made-later", 1)
        kafka.produce("made-later", b"1")
        assert [record.value for record in reading.result()] == [b"1"]


def test_several_brokers_can_run_with_different_configurations() -> None:
    with broker(num_partitions="3") as one, broker(auto_create_topics_enable="false") as other:
        assert one.bootstrap != other.bootstrap
        producer = Producer({"bootstrap.servers": one.bootstrap})
        wait_until(lambda: len(producer.list_topics("new", timeout=60).topics["new"].partitions), equals=3)


def test_a_broker_stops_listening_even_after_an_exception() -> None:
    with suppress(LookupError), broker() as running:
        port = int(running.bootstrap.rpartition(":")[2])
        raise LookupError
    with pytest.raises(ConnectionRefusedError), socket.create_connection(("127.0.0.1", port)):
        pass


def test_a_broker_with_many_partitions_keeps_few_files_open() -> None:
    with broker() as kafka:
        before = len(list(Path("/dev/fd").iterdir()))
        kafka.produce(kafka.topic(partitions=100), b"72", partition=99)
        assert len(list(Path("/dev/fd").iterdir())) < before + 150


def test_read_does_not_lose_records_that_arrive_in_the_same_poll_as_the_metadata(
    kafka: Kafka, kafka_topic: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ottla.testing.kafka._POLL_MS", 20_000)  # long enough for one poll to fetch both
    kafka.produce(kafka_topic, b"72")
    assert [record.value for record in kafka.read(kafka_topic)] == [b"72"]


@pytest.mark.integration
@pytest.mark.parametrize("start", [broker, broker_process])
@pytest.mark.parametrize(("config", "expected"), [({}, 2**63 - 1), ({"log_flush_interval_messages": 1}, 1)])
def test_a_test_broker_skips_fsync_unless_the_test_asks_for_it(
    start: Any, config: dict[str, int], expected: int
) -> None:
    with start(**config) as kafka, Admin(bootstrap_servers=kafka.bootstrap) as admin:
        (entries,) = admin.describe_configs([kafka.topic()]).values()
    assert {entry.name: entry.value for entry in entries}["flush.messages"] == str(expected)
