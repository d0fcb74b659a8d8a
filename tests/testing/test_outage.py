"""Tests for `Kafka.outage`, which stops the test broker during a block."""

import asyncio
import socket
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import ExitStack
from urllib.request import Request, urlopen

import pytest

from ottla.client import Consumer, Producer, blocking
from ottla.testing import Kafka
from tests.testing.test_failing_broker import is_refused

pytest_plugins = ["ottla.testing.plugin"]

_CALLS: dict[str, Callable[[Kafka], object]] = {
    "topic": lambda kafka: kafka.topic(),
    "produce": lambda kafka: kafka.produce("bills", b"1"),
    "read": lambda kafka: kafka.read("bills"),
    "running": lambda kafka: kafka.running(asyncio.sleep(0)).__enter__(),
    "outage": lambda kafka: kafka.outage().__enter__(),
}


def port_of(kafka: Kafka) -> int:
    return int(kafka.bootstrap.rpartition(":")[2])


def values_in(kafka: Kafka, topic: str, count: int | None = None) -> list[bytes | None]:
    return [record.value for record in kafka.read(topic, count)]


async def bill(servers: str) -> None:
    async with (
        Producer(bootstrap_servers=servers) as producer,
        Consumer("admissions", bootstrap_servers=servers, group_id="billing") as consumer,
    ):
        async for admission in consumer:
            await producer.send("bills", admission.value)


def test_the_broker_returns_from_each_outage_with_its_address_and_records(kafka: Kafka) -> None:
    for value in (b"1", b"2"):
        kafka.produce("bills", value)
        with kafka.outage():
            assert is_refused(port_of(kafka))

    assert values_in(kafka, "bills") == [b"1", b"2"]


def test_a_running_service_continues_after_an_outage(kafka: Kafka) -> None:
    kafka.produce("admissions", b"ana")
    with kafka.running(bill(kafka.bootstrap)):
        kafka.read("bills", 1)
        with kafka.outage():
            pass

        kafka.produce("admissions", b"luis")
        assert values_in(kafka, "bills", 2) == [b"ana", b"luis"]


def test_an_open_transaction_survives_an_outage(kafka: Kafka) -> None:
    with (
        blocking.Producer(bootstrap_servers=kafka.bootstrap, transactional_id="billing") as producer,
        producer.transaction(),
    ):
        producer.send("bills", b"before")
        with kafka.outage():
            producer.enqueue("bills", b"during")
        assert values_in(kafka, "bills") == []

    assert values_in(kafka, "bills", 2) == [b"before", b"during"]


def test_the_registry_survives_an_outage(kafka: Kafka, schema_registry_url: str) -> None:
    def register(name: str) -> bytes:
        url = f"{schema_registry_url}/subjects/{name}/versions"
        body = f'{{"schema": "\\"{name}\\""}}'.encode()
        with urlopen(Request(url, body, {"Content-Type": "application/json"}), timeout=60) as response:
            return bytes(response.read())

    first = register("string")
    with kafka.outage():
        pass

    assert register("long") != first
    assert register("string") == first


def test_the_broker_restarts_if_the_block_raises(kafka: Kafka) -> None:
    with pytest.raises(LookupError), kafka.outage():
        raise LookupError

    assert kafka.topic()


@pytest.mark.parametrize("name", _CALLS)
def test_a_method_that_is_called_during_an_outage_raises(kafka: Kafka, name: str) -> None:
    with kafka.outage():
        with pytest.raises(RuntimeError, match=rf"Can't call `{name}` during an outage"):
            _CALLS[name](kafka)
        assert is_refused(port_of(kafka))


def test_a_shared_broker_has_no_outages(kafka_process: Kafka) -> None:
    with pytest.raises(RuntimeError, match="Use the `kafka` fixture"), kafka_process.outage():
        pass

    assert kafka_process.topic()


def test_a_service_does_not_wait_for_a_broker_that_could_not_restart(kafka: Kafka) -> None:
    started, is_down, enqueued = Future[None](), Future[None](), Future[None]()

    async def serve() -> None:
        async with (
            Consumer("admissions", bootstrap_servers=kafka.bootstrap, group_id="billing") as consumer,
            Producer(bootstrap_servers=kafka.bootstrap, delivery_timeout_ms=3_600_000) as producer,
        ):
            await producer.send("bills", b"sent")
            started.set_result(None)
            await asyncio.wrap_future(is_down)
            await producer.enqueue("bills", b"never sent")
            enqueued.set_result(None)
            await consumer.poll()

    def lose_the_port(intruders: ExitStack) -> None:
        with kafka.running(serve()):
            started.result()
            with kafka.outage():
                is_down.set_result(None)
                enqueued.result()
                intruders.enter_context(socket.create_server(("127.0.0.1", port_of(kafka))))

    with ExitStack() as intruders, pytest.raises(RuntimeError, match="another program took its port"):
        lose_the_port(intruders)


@pytest.mark.usefixtures("schema_registry_url")
def test_an_outage_fails_if_the_port_was_taken_and_the_teardown_still_ends(kafka: Kafka) -> None:
    with ExitStack() as intruders:
        with pytest.raises(RuntimeError, match="another program took its port"), kafka.outage():
            intruders.enter_context(socket.create_server(("127.0.0.1", port_of(kafka))))

        with pytest.raises(RuntimeError, match="during an outage"):
            kafka.read("bills")
