"""Tests that a client that cannot connect explains why and what to do."""

import asyncio
from contextlib import ExitStack
from pathlib import Path

import pytest

from ottla.client import Consumer, Producer
from ottla.protocol.errors import ApiError
from ottla.testing import broker
from tests.client.running import run
from tests.support.nodes.ottla_node import both_listeners, ottla_node
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration


def error_of(client: Producer | Consumer) -> str:
    async def start() -> str:
        with pytest.raises(ApiError) as raised:
            await client.start()
        await client.close()
        return str(raised.value)

    return asyncio.run(start())


def test_a_closed_port_is_reported() -> None:
    (port,) = free_ports(1)
    client = Producer(bootstrap_servers=f"127.0.0.1:{port}", socket_connection_setup_timeout_ms=200)
    assert error_of(client) == (
        f"No connection to 127.0.0.1:{port} within 0.2 s. 127.0.0.1:{port}: port {port} refuses connections. "
        "Is the node running, and is it listening on this port?"
    )


def test_a_controller_port_is_recognized(tmp_path: Path) -> None:
    port, controller_port = free_ports(2)
    with ottla_node(tmp_path, port=port, overrides=both_listeners(port, controller_port)):
        message = error_of(Producer(bootstrap_servers=f"127.0.0.1:{controller_port}"))
    assert message.endswith("It is probably a controller. Clients connect to brokers.")


def test_an_unreachable_advertised_address_is_reported() -> None:
    with broker(advertised_listeners="PLAINTEXT://unknown.invalid:9092") as running:
        client = Consumer("t", bootstrap_servers=running.bootstrap, socket_connection_setup_timeout_ms=500)
        message = error_of(client)
    assert "broker 1 is at unknown.invalid:9092, but unknown.invalid can't be resolved" in message
    assert "Set advertised.listeners on broker 1 to an address that this machine can reach." in message


def test_a_consumer_is_ready_only_while_a_broker_is_connected() -> None:
    async def work() -> None:
        with broker() as running:
            consumer = Consumer("t", bootstrap_servers=running.bootstrap)
            assert not consumer.health.is_ready
            await consumer.start()
            await wait_until_async(lambda: consumer.health.is_ready, "the consumer to be ready")
        while consumer.health.is_ready:
            await consumer.poll(timeout_ms=10)
        await consumer.close()

    run(work)


def test_an_address_without_a_port_is_rejected_immediately() -> None:
    with pytest.raises(ValueError, match="a value that is not an address like 'localhost:9092'"):
        Producer(bootstrap_servers="localhost")


def test_a_misspelled_setting_gets_a_suggestion() -> None:
    with pytest.raises(TypeError, match=r"Unknown setting 'linger\.ms'\. Did you mean linger_ms"):
        Producer(**{"linger.ms": 5})  # type: ignore[arg-type]


def test_a_client_connects_to_a_replacement_cluster(topic: str) -> None:
    """The new cluster has another id, and is at another bootstrap server."""

    async def work() -> None:
        async with Producer(bootstrap_servers=[old.bootstrap, new.bootstrap]) as producer:
            assert (await producer.send(topic, b"first")).offset == 0
            running.close()
            assert (await producer.send(topic, b"second")).offset == 0

    with broker() as new, ExitStack() as running:
        old = running.enter_context(broker())
        run(work)
