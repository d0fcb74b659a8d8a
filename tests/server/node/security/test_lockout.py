"""Tests that a node refuses to start with settings that would lock out the other nodes."""

import asyncio
import time
from pathlib import Path

import pytest

from ottla.client.core.admin.acls import create_acls
from ottla.client.core.admin.topics import create_topic
from ottla.config.config_exception import ConfigException
from ottla.protocol.acls import Acl, PatternType, PermissionType
from ottla.protocol.authorization import CLUSTER, Operation
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER
from ottla.server.node.configuration.files import read_properties_file
from ottla.server.node.configuration.node_config import NodeConfig, node_config
from ottla.server.node.security.certificate_files import AUTHORITY, create_certificate
from ottla.server.node.security.lockout import check_controller
from ottla.sim.cluster.members import create_cluster
from ottla.sim.world import SimWorld
from tests.support.paths import ROOT


def production_controller(directory: Path, changes: dict[str, str]) -> NodeConfig:
    keys = create_certificate(str(directory), "controller-1", ["localhost"], int(1000 * time.time()))
    own = {
        "node.id": "1",
        "process.roles": "controller",
        "listeners": "CONTROLLER://localhost:9093",
        "controller.quorum.bootstrap.servers": "localhost:9093,localhost:9094,localhost:9095",
        "ssl.keystore.location": keys,
        "ssl.truststore.location": str(directory / AUTHORITY),
    }
    return node_config(
        read_properties_file(str(ROOT / "deploy/docker/secure-cluster/node.properties")) | own | changes
    )


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("super.users", "User:ana"),
        ("super.users", "User:CN=node,User:ana"),
        ("ssl.principal.mapping.rules", "DEFAULT"),
        ("ssl.principal.mapping.rules", "RULE:^CN=ana$/ana/"),
        ("ssl.client.auth", "none"),
        ("listener.name.controller.ssl.client.auth", "none"),
    ],
)
def test_a_controller_rejects_settings_that_change_node_identities(
    name: str, value: str, tmp_path: Path
) -> None:
    check_controller(production_controller(tmp_path, {}))
    with pytest.raises(ConfigException, match="would lock out"):
        check_controller(production_controller(tmp_path, {name: value}))


def test_a_broker_that_is_not_a_super_user_needs_a_replication_acl_to_start() -> None:
    world = SimWorld(1)
    settings = {"authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:ANONYMOUS"}
    members = create_cluster(world, 1, 2, settings)

    async def run() -> None:
        await asyncio.gather(*(machine.start() for machine in members.machines))
        admin = members.connect("admin")
        await admin.call(create_topic("vitals", 1, 2))
        broker = members.brokers[1]
        await broker.stop()
        broker.config = node_config({**broker.config.values.given, "super.users": "User:ana"})
        with pytest.raises(ConfigException, match="would lock out"):
            await broker.start()
        broker.kill()
        acl = Acl(
            *CLUSTER,
            PatternType.LITERAL,
            "User:ANONYMOUS",
            "*",
            Operation.CLUSTER_ACTION,
            PermissionType.ALLOW,
        )
        await admin.call(create_acls([acl]))
        assert (await broker.start()).has_started

    world.run(run())
