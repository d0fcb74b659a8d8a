"""Tests for how nodes describe their own configuration and directories."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from ottla.client.core.admin.configs import alter_configs
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.wire.messages.describe_configs_request import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
)
from ottla.protocol.wire.messages.describe_log_dirs_request import DescribeLogDirsRequest
from ottla.server.core.metadata.configs import ALL_BROKERS
from ottla.sim.machine import SimMachine
from ottla.testing.brokers import running_node
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster
from tests.system.differential.recorder import Connection


async def _described(
    cluster: SmallCluster, node: SimMachine, resource: ConfigResource, key: str, *, documented: bool = False
) -> Any:
    asked = DescribeConfigsResource(
        resource_type=resource.type, resource_name=resource.name, configuration_keys=[key]
    )
    response = await cluster.ask(
        node, DescribeConfigsRequest(resources=[asked], include_documentation=documented)
    )
    return response.results[0].configs[0]


def test_a_controller_reports_dynamic_configurations() -> None:
    async def check(cluster: SmallCluster) -> None:
        (controller,) = cluster.members.controllers
        await cluster.client.call(alter_configs(ALL_BROKERS, {"log.retention.ms": "12345"}, []))
        await asyncio.sleep(1)
        own = ConfigResource(ConfigResourceType.BROKER, str(controller.config.node_id))
        assert (await _described(cluster, controller, own, "log.retention.ms")).value == "12345"

    in_a_cluster(check)


def test_config_documentation_is_included_on_request() -> None:
    async def check(cluster: SmallCluster) -> None:
        broker = cluster.brokers[0]
        for resource, key in (
            (ConfigResource(ConfigResourceType.TOPIC, ORDERS.topic), "retention.ms"),
            (ConfigResource(ConfigResourceType.BROKER, str(broker.config.node_id)), "log.retention.ms"),
            (ConfigResource(ConfigResourceType.BROKER, str(broker.config.node_id)), "num.io.threads"),
            (ConfigResource(ConfigResourceType.TOPIC, ORDERS.topic), "remote.storage.enable"),
            (ConfigResource(ConfigResourceType.GROUP, "readers"), "consumer.session.timeout.ms"),
        ):
            assert (await _described(cluster, broker, resource, key, documented=True)).documentation
            assert (await _described(cluster, broker, resource, key)).documentation is None

    in_a_cluster(check)


def test_a_relative_log_directory_is_reported_with_its_absolute_path(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    with running_node(log_dirs="data") as (_, ports, _):
        connection = Connection(ports.broker)
        connection.send("describe_log_dirs", 4, DescribeLogDirsRequest(topics=None))
        (result,) = connection.receive("describe_log_dirs", 4).results
        connection.close()
    assert result.log_dir == str(tmp_path / "data")
