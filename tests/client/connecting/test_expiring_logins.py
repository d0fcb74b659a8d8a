"""Tests that clients reauthenticate before a session expires and survive temporary rejections."""

import asyncio
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import pytest

from ottla.client import Admin, Consumer, Producer, ShareConsumer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.call import Node
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import AuthenticationFailed
from ottla.testing import broker
from tests.client.running import run
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until_async


@pytest.fixture(scope="module")
def servers() -> Iterator[tuple[str, str]]:
    """The addresses of an open listener, and of one whose logins expire."""
    open_, expiring, controller = (f"127.0.0.1:{port}" for port in free_ports(3))
    listeners = f"PLAINTEXT://{open_},SASL_PLAINTEXT://{expiring},CONTROLLER://{controller}"
    with broker(
        listeners=listeners,
        advertised_listeners=listeners,
        listener_security_protocol_map="PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        controller_quorum_bootstrap_servers=controller,
        sasl_enabled_mechanisms="SCRAM-SHA-512",
        connections_max_reauth_ms=3_600_000,
    ):
        yield open_, expiring


async def prepare(servers: tuple[str, str], name: str) -> dict[str, Any]:
    """Create a user, a topic with one record and a share group. Returns the settings for a consumer."""
    async with (
        Admin(bootstrap_servers=servers[0]) as admin,
        Producer(bootstrap_servers=servers[0]) as producer,
    ):
        await admin.set_password(name, "secret")
        group = ConfigResource(ConfigResourceType.GROUP, name)
        await admin.alter_configs(group, {"share.auto.offset.reset": "earliest"}, [])
        await producer.send(name, b"first")
    return {
        "bootstrap_servers": servers[1],
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "SCRAM-SHA-512",
        "sasl_username": name,
        "sasl_password": "secret",
        "group_id": name,
        "fetch_max_wait_ms": 50,
    }


async def let_login_expire(consumer: Consumer | ShareConsumer[Any, Any]) -> None:
    for node in cluster_of(consumer).view.nodes:
        (await cluster_of(consumer).channel(Node(node))).valid_until_s = 0


def test_a_share_consumer_keeps_its_records_when_it_reauthenticates(
    servers: tuple[str, str], topic: str
) -> None:
    async def work() -> None:
        async with ShareConsumer(topic, **await prepare(servers, topic)) as consumer:
            await consumer.poll()
            channel = await cluster_of(consumer).channel(Node(*cluster_of(consumer).view.nodes))
            await let_login_expire(consumer)
            await consumer.commit()
            assert channel.valid_until_s > asyncio.get_running_loop().time()
            assert not channel.closed

    run(work)


@pytest.mark.parametrize("shares", [False, True])
def test_a_consumer_resumes_once_authentication_succeeds_again(
    servers: tuple[str, str], topic: str, *, shares: bool
) -> None:
    async def work() -> None:
        settings = await prepare(servers, topic)
        consumer = (
            ShareConsumer(topic, **settings)
            if shares
            else Consumer(topic, auto_offset_reset="earliest", **settings)
        )

        async def has_second() -> bool:
            with suppress(AuthenticationFailed):
                return b"second" in [record.value for record in await consumer.poll(timeout_ms=50)]
            return False

        async with (
            consumer,
            Admin(bootstrap_servers=servers[0]) as admin,
            Producer(bootstrap_servers=servers[0]) as producer,
        ):
            await consumer.poll()
            await admin.set_password(topic, "another")
            await producer.send(f"{topic}-later")  # by now, the broker knows the password
            await let_login_expire(consumer)
            with pytest.raises(AuthenticationFailed):
                await consumer.poll()
            await admin.set_password(topic, "secret")
            await producer.send(topic, b"second")
            await wait_until_async(has_second, timeout_s=15)
            assert await consumer.poll(timeout_ms=10) == []

    run(work)
