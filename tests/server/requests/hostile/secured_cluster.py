"""A simulated cluster with authentication and ACLs. The nodes and the user `admin` are allowed every
operation."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, cast

from ottla.net.channel import Channel
from ottla.protocol.acls import PatternType, PermissionType
from ottla.protocol.authorization import Operation, ResourceType
from ottla.protocol.wire.messages.create_acls_request import AclCreation, CreateAclsRequest
from ottla.protocol.wire.messages.sasl_authenticate_request import SaslAuthenticateRequest
from ottla.protocol.wire.messages.sasl_handshake_request import SaslHandshakeRequest
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from ottla.server.requests.api import Api
from ottla.server.requests.pipeline import RequestPipeline
from ottla.sim.cluster.members import CLIENT_PORT, Members, create_cluster
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld

_LOGIN = (
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="secret" '
    'user_admin="secret" user_eve="secret";'
)
_SETTINGS = {
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "inter.broker.listener.name": "PLAINTEXT",
    "listener.name.plaintext.plain.sasl.jaas.config": _LOGIN,
    "authorizer.class.name": STANDARD_AUTHORIZER,
    "super.users": "User:ANONYMOUS;User:admin",
    "offsets.topic.replication.factor": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    "delegation.token.secret.key": "key",
}


def run_secured(story: Callable[[Members], Awaitable[None]], controllers: int = 1) -> None:
    """Run `story` with one broker, and check that no node halts and no exception escapes."""
    world = SimWorld(1)
    members = create_cluster(world, controllers, 1, _SETTINGS)

    async def live() -> None:
        await asyncio.gather(*(machine.start() for machine in members.machines))
        await story(members)

    try:
        world.run(live())
    finally:
        assert [reason for machine in members.machines for reason in machine.halted] == []


async def connect(members: Members, user: str | None, client_id: str = "client") -> Channel:
    """Return a connection to the broker, on which `user` has logged in."""
    channel = Channel(members.brokers[0].host, CLIENT_PORT, client_id)
    await channel.open()
    if user is not None:
        await channel.request(SaslHandshakeRequest(mechanism="PLAIN"))
        login = await channel.request(SaslAuthenticateRequest(auth_bytes=f"\0{user}\0secret".encode()))
        assert not login.error_code
    return channel


async def allow_eve(members: Members, operation: Operation, topic_prefix: str) -> None:
    acl = AclCreation(
        resource_type=ResourceType.TOPIC,
        resource_name=topic_prefix,
        resource_pattern_type=PatternType.PREFIXED,
        principal="User:eve",
        host="*",
        operation=operation,
        permission_type=PermissionType.ALLOW,
    )
    admin = await connect(members, "admin")
    assert not (await admin.request(CreateAclsRequest(creations=[acl]))).results[0].error_code
    await asyncio.sleep(1)  # of virtual time, in which the broker gets the ACL


def apis_of(machine: SimMachine) -> Mapping[int, Api]:
    """Return the APIs of a node that has a connection."""
    return pipeline_of(machine).apis


def pipeline_of(machine: SimMachine) -> RequestPipeline:
    """Return the pipeline of a node that has one listener, and a connection."""
    connection: Any = next(iter(machine.running.acceptor._connections.values()))
    return cast("RequestPipeline", connection._pipeline)
