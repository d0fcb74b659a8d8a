"""A simulated cluster with production replication, fsync and ACL settings, but no TLS (not simulated)."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from dataclasses import replace
from random import Random
from typing import Any

from bench.budgets.calls import Calls
from bench.harness.nodes import ROOT
from ottla.client import Admin
from ottla.config.properties_file import parse_properties
from ottla.protocol.acls import Acl, PatternType, PermissionType
from ottla.protocol.authorization import Operation, ResourceType
from ottla.sim.cluster.members import Members, create_cluster
from ottla.sim.world import SimWorld

USER = "hospital"
PASSWORD = "secret"
INPUT = f"{USER}.input"
OUTPUT = f"{USER}.output"
GROUP = f"{USER}.service"
LOGIN_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"
_PRODUCTION = parse_properties((ROOT / "deploy/docker/secure-cluster/node.properties").read_bytes())
_AS_IN_PRODUCTION = (
    "default.replication.factor",
    "min.insync.replicas",
    "authorizer.class.name",
)
_SETTINGS = {name: _PRODUCTION[name] for name in _AS_IN_PRODUCTION} | {
    "listener.security.protocol.map": "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "sasl.mechanism.controller.protocol": "PLAIN",
    "plain.sasl.jaas.config": (
        f'{LOGIN_MODULE} username="admin" password="{PASSWORD}" '
        f'user_admin="{PASSWORD}" user_{USER}="{PASSWORD}";'
    ),
    "super.users": "User:admin",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
}
_LOGIN = {
    "security_protocol": "SASL_PLAINTEXT",
    "sasl_mechanism": "PLAIN",
    "sasl_username": USER,
    "sasl_password": PASSWORD,
}
_TIMEOUT_S = 120
"""The timeout for a workload, in virtual time."""

Workload = Callable[[Members], Awaitable[Calls]]


class _SteadyRandom(Random):
    """Replaces each network and disk delay with its mean, so that batches don't form by chance."""

    def expovariate(self, lambd: float = 1.0) -> float:
        return 1 / lambd


def simulate(workload: Workload) -> Calls:
    """Run a workload on a new cluster of one controller and three brokers, and return its calls."""
    world = SimWorld(seed=1)
    world.random = world.network.random = _SteadyRandom(world.seed)
    world.network.split_share = 0
    cluster = replace(create_cluster(world, controllers=1, brokers=3, settings=_SETTINGS), login=_LOGIN)
    calls: Calls = {}

    async def run() -> None:
        async with asyncio.timeout(_TIMEOUT_S):
            await _start(cluster)
            calls.update(await workload(cluster))

    world.run(run())
    assert not world.uncaught_errors, world.uncaught_errors
    return calls


async def _start(cluster: Members) -> None:
    """Start the nodes, and create the user's ACLs and topics."""
    logging.disable(logging.WARNING)  # nodes warn about brokers that aren't listening yet
    try:
        await asyncio.gather(*(machine.start() for machine in cluster.machines))
    finally:
        logging.disable(logging.NOTSET)

    acls = [
        Acl(kind, prefix, PatternType.PREFIXED, f"User:{USER}", "*", operation, PermissionType.ALLOW)
        for kind in (ResourceType.TOPIC, ResourceType.GROUP, ResourceType.TRANSACTIONAL_ID)
        for prefix in (USER, f"connect-{USER}")
        for operation in (Operation.READ, Operation.WRITE, Operation.CREATE, Operation.DESCRIBE_CONFIGS)
    ]
    as_admin: dict[str, Any] = cluster.settings("admin") | {"sasl_username": "admin"}
    async with Admin(**as_admin) as admin:
        await admin.create_acls(acls)
        await admin.create_topic(INPUT, 1)
        await admin.create_topic(OUTPUT, 1)

    await asyncio.sleep(1)  # let the followers start fetching
