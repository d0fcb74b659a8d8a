"""An in-process node with an extra listener on which the user `ana` can log in."""

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager

from ottla.host.entropy import SystemEntropy
from ottla.net.channel import Channel
from ottla.net.connection_security import Security
from ottla.net.sasl.with_password import password_sasl_client
from tests.server.requests.node_in_process import a_node
from tests.support.oracle.ports import free_ports

PLAIN_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"


@asynccontextmanager
async def node_with_logins(
    settings: Mapping[str, str], protocol: str = "SASL_PLAINTEXT"
) -> AsyncIterator[int]:
    """Run the node, and yield the port of the listener `USERS`. The password is `secret`."""
    port, controller_port, users_port = free_ports(3)
    usual = {
        "listeners": f"USERS://127.0.0.1:{users_port},PLAINTEXT://127.0.0.1:{port},"
        f"CONTROLLER://127.0.0.1:{controller_port}",
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{controller_port}",
        "listener.security.protocol.map": f"PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:{protocol}",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.users.plain.sasl.jaas.config": f'{PLAIN_MODULE} user_ana="secret";',
        "connection.failed.authentication.delay.ms": "0",
    }
    async with a_node(**{**usual, **settings}):
        yield users_port


@asynccontextmanager
async def connection(port: int, password: str | None = None) -> AsyncIterator[Channel]:
    """Connect without encryption. With a password, log in as `ana`."""
    login = password_sasl_client("PLAIN", "ana", password or "", SystemEntropy())
    assert login is not None
    security = Security() if password is None else Security(authenticate=lambda host: login)
    channel = Channel("127.0.0.1", port, "client", security=security)
    await channel.open()
    try:
        yield channel
    finally:
        channel.abort()
