"""Tests that one client's connections can't exhaust a node's memory or take other brokers' connection
slots."""

import asyncio
import socket
from contextlib import AsyncExitStack, ExitStack, suppress

import pytest

from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from tests.server.requests.node_in_process import RunningNode, a_fetch_request, a_frame, a_node
from tests.server.requests.node_with_logins import connection, node_with_logins

pytestmark = pytest.mark.integration

_MIB = 1024 * 1024


def test_other_brokers_are_served_when_clients_have_reached_max_connections() -> None:
    settings = {
        "max.connections": "1",
        "inter.broker.listener.name": "USERS",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "listener.name.users.plain.sasl.jaas.config": "org.apache.kafka.common.security.plain."
        'PlainLoginModule required username="ana" password="secret" user_ana="secret";',
    }

    async def story() -> None:
        async with (
            node_with_logins(settings) as port,
            asyncio.timeout(10),
            connection(port, "secret"),
            connection(port, "secret") as second,
        ):
            assert not (await second.request(ApiVersionsRequest(), version=0)).error_code

    asyncio.run(story())


def test_unauthenticated_connections_share_a_memory_limit_and_do_not_displace_a_login() -> None:
    incomplete = (60_001).to_bytes(4, "big") + bytes(60_000)

    async def story() -> None:
        async with (
            node_with_logins({}) as port,
            connection(port) as slow,
            connection(port, "secret") as user,
            AsyncExitStack() as stack,
            asyncio.timeout(20),
        ):
            strangers = []
            for _ in range(450):
                reader, writer = await asyncio.open_connection("127.0.0.1", port)
                stack.callback(writer.close)
                writer.write(incomplete)
                strangers.append(reader)
            with suppress(ConnectionResetError):
                assert await strangers[0].read() == b""
            newcomer = await stack.enter_async_context(connection(port, "secret"))
            for client in (slow, user, newcomer):
                assert not (await client.request(ApiVersionsRequest(), version=0)).error_code

    asyncio.run(story())


def test_logging_of_rejected_connections_is_rate_limited(caplog: pytest.LogCaptureFixture) -> None:
    async def story() -> None:
        async with a_node(max_connections_per_ip="1") as node, node.connection():
            for _ in range(200):
                async with node.connection() as refused:
                    with pytest.raises(asyncio.IncompleteReadError):
                        await refused.receive()

    caplog.set_level("INFO")
    asyncio.run(story())
    assert 0 < sum("Rejected connection" in line for line in caplog.messages) < 200


def test_a_connection_with_a_request_queued_behind_a_waiting_fetch_times_out_as_idle() -> None:
    async def story() -> None:
        async with a_node(connections_max_idle_ms="500") as node:
            waiting = a_fetch_request(await node.create_topic("t"), max_wait_ms=2**31 - 1)
            async with node.connection() as client, asyncio.timeout(10):
                client.send(a_frame("fetch", 13, waiting) * 2)
                with pytest.raises(asyncio.IncompleteReadError):
                    await client.receive()

    asyncio.run(story())


def test_large_requests_from_one_client_are_received_one_at_a_time() -> None:
    request = a_frame("api_versions", 0, ApiVersionsRequest())[4:]
    padded = memoryview((32 * _MIB).to_bytes(4, "big") + request.ljust(32 * _MIB, b"\0"))

    async def send(client: socket.socket) -> None:
        await asyncio.get_running_loop().sock_sendall(client, padded)
        assert await asyncio.get_running_loop().sock_recv(client, 4)

    async def story() -> None:
        async with a_node() as node:
            host, port = node.address.split(":")
            with ExitStack() as stack:
                clients = [
                    stack.enter_context(socket.create_connection((host, int(port)))) for _ in range(10)
                ]
                for client in clients:
                    client.setblocking(False)
                sending, held = asyncio.gather(*map(send, clients)), list[int]()
                while not sending.done():
                    held.append(node.node.acceptor.held_bytes)
                    await asyncio.sleep(0)
                await sending
        assert max(held) < 200 * _MIB

    asyncio.run(story())


def test_a_controller_limits_connections_per_address_but_leaves_room_for_nodes() -> None:
    async def story() -> None:
        async with a_node(max_connections_per_ip="1") as node, AsyncExitStack() as stack:
            controller, served = RunningNode(node.node, node.node.config.controller_listener.port), 0
            with suppress(asyncio.IncompleteReadError, ConnectionError):
                for _ in range(150):
                    client = await stack.enter_async_context(controller.connection())
                    await client.ask("api_versions", 0, ApiVersionsRequest())
                    served += 1
            assert 90 <= served <= 100
            async with node.connection() as client:
                assert not (await client.ask("api_versions", 0, ApiVersionsRequest())).error_code

    asyncio.run(story())
