"""Tests that `ottla status` reports whether a power cut can lose records."""

import asyncio

import pytest

from ottla.client.administering.configs import alter_configs
from ottla.overview.cluster.durability import fetch_durability
from ottla.overview.cluster.fetching import fetch_cluster
from ottla.overview.cluster.state import Durability
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.server.config.defaults import WITHOUT_FSYNC
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster


@pytest.mark.integration
def test_a_cluster_is_durable_if_all_brokers_fsync_and_no_topic_opts_out() -> None:
    async def check(cluster: SmallCluster) -> None:
        admin = cluster.members.connect("operator")

        async def durability() -> Durability | None:
            await asyncio.sleep(1)  # virtual time, for all brokers to get the change
            return await fetch_durability(admin, await fetch_cluster(admin))

        brokers = ConfigResource(ConfigResourceType.BROKER, "")
        assert await durability() == Durability([], [])
        await alter_configs(admin, brokers, WITHOUT_FSYNC)
        assert await durability() == Durability([2, 3, 4], [])
        await alter_configs(admin, brokers, deleted=list(WITHOUT_FSYNC))
        assert await durability() == Durability([], [])
        await alter_configs(admin, ORDERS.topic, {"flush.messages": 100})
        assert await durability() == Durability([], [ORDERS.topic])
        await admin.close()

    in_a_cluster(check)
