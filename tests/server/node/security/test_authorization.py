"""Tests that the configured authorizer decides what clients may do."""

import asyncio
import logging
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from ottla.config.config_exception import ConfigException
from ottla.protocol.authorization import ANONYMOUS, Operation, Principal, Resource, ResourceType, Session
from ottla.protocol.wire.messages.describe_quorum_request import DescribeQuorumRequest
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER, super_users
from ottla.server.node.system.ports import free_port
from tests.server.requests.node_in_process import a_frame, a_node, new_node
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until_async

ALICE = Principal("User", "alice")


def _may_read(principal: Principal, **overrides: str) -> bool:
    """Return whether a node with an authorizer allows the principal to read a topic without ACLs."""

    async def run() -> bool:
        async with a_node(authorizer_class_name=STANDARD_AUTHORIZER, **overrides) as node:
            assert node.node.services is not None, "the node has started"
            authorizer, topic = node.node.services.authorizer, Resource(ResourceType.TOPIC, "topic")
            assert authorizer is not None, "configured"
            return authorizer.authorize(Session(principal, "127.0.0.1"), Operation.READ, topic)

    return asyncio.run(run())


def test_clients_need_permissions_when_an_authorizer_is_configured() -> None:
    assert not _may_read(ALICE, super_users="User:ANONYMOUS")


def test_a_super_user_is_allowed_every_operation() -> None:
    assert _may_read(ANONYMOUS, super_users="User:admin;User:ANONYMOUS")


def test_a_resource_without_acls_can_be_open_to_all() -> None:
    assert _may_read(ALICE, allow_everyone_if_no_acl_found="true")


def test_a_super_user_must_include_a_principal_type() -> None:
    with pytest.raises(ConfigException, match="expected a string in format principalType:principalName"):
        super_users({"super.users": "admin"})


@asynccontextmanager
async def _without_acls(directory: Path) -> AsyncIterator[tuple[int, int]]:
    """Start a controller that can't load the ACLs, because the other voter is missing.

    Yields the ports of a listener that starts early and of one that does not.
    """
    early, late, of_nodes = free_ports(3)
    node = new_node(
        {
            "node.id": "1",
            "process.roles": "controller",
            "listeners": f"LATE://127.0.0.1:{late},EARLY://127.0.0.1:{early},NODES://127.0.0.1:{of_nodes}",
            "listener.security.protocol.map": "LATE:PLAINTEXT,EARLY:PLAINTEXT,NODES:SASL_PLAINTEXT",
            "controller.listener.names": "NODES,EARLY,LATE",
            "sasl.enabled.mechanisms": "PLAIN",
            "sasl.mechanism.controller.protocol": "PLAIN",
            "listener.name.nodes.plain.sasl.jaas.config": (
                'org.apache.kafka.common.security.plain.PlainLoginModule required username="n" password="p";'
            ),
            "super.users": "User:n",
            "controller.quorum.voters": f"1@127.0.0.1:{of_nodes},2@127.0.0.1:{free_port()}",
            "early.start.listeners": "EARLY",
            "authorizer.class.name": STANDARD_AUTHORIZER,
            "log.dirs": str(directory),
        }
    )
    start = asyncio.create_task(node.start())
    await wait_until_async(lambda: _accepts(early), interval_s=0.001)
    try:
        yield early, late
    finally:
        start.cancel()
        await node.acceptor.close()
        node.kill()


def test_other_controller_listeners_wait_until_the_acls_are_loaded(tmp_path: Path) -> None:
    async def run() -> None:
        async with _without_acls(tmp_path) as (_, late):
            assert not _accepts(late)

    asyncio.run(run())


def test_clients_are_disconnected_until_the_acls_are_loaded(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async def run() -> None:
        async with _without_acls(tmp_path) as (early, _):
            reader, writer = await asyncio.open_connection("127.0.0.1", early)
            writer.write(a_frame("describe_quorum", 0, DescribeQuorumRequest()))
            assert await reader.read() == b""
            writer.close()

    with caplog.at_level(logging.INFO, "ottla.server"):
        asyncio.run(run())
    assert "Closing connection from 127.0.0.1: the ACLs are not loaded yet" in caplog.messages


def _accepts(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0
