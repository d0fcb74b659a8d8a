"""Ottla and Apache Kafka clusters with production settings."""

import asyncio
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from tests.support.certificates import Certificates, create_certificates
from tests.support.nodes import production

from bench.harness.contenders import Contender
from bench.harness.nodes import TIMEOUT_S, Nodes
from ottla import client


@dataclass(frozen=True)
class ProductionCluster:
    """Three controllers and three brokers with TLS, SCRAM and ACLs, plus matching client settings."""

    nodes: Nodes
    certificates: Certificates

    @property
    def administrator(self) -> dict[str, Any]:
        """Ottla client arguments for a super user."""
        return production.administrator(f"127.0.0.1:{self.nodes.each[0].controller_port}", self.certificates)

    @property
    def application(self) -> dict[str, Any]:
        """Ottla client arguments for an application user, who is subject to ACLs."""
        return production.application(self.nodes.bootstrap, self.certificates)

    @property
    def librdkafka(self) -> dict[str, Any]:
        """librdkafka settings for the application user."""
        return production.for_librdkafka(self.application) | {"log_level": 0}


@contextmanager
def production_cluster(contender: Contender, topics: Mapping[str, int]) -> Iterator[ProductionCluster]:
    """Start a cluster and create `topics`, which maps each name to its partition count."""
    with contender.new(3, controllers=3) as nodes:
        cluster = ProductionCluster(nodes, create_certificates(nodes.each[0].directory))
        for node in nodes.controllers:
            production.configure(node, cluster.certificates, {})
        for node in nodes.each:
            production.configure(node, cluster.certificates, {"listeners": production.broker_listeners(node)})

        nodes.start()
        for node in nodes.each:
            node.wait_until_started(TIMEOUT_S)
        asyncio.run(_create_user_and_topics(cluster, topics))
        yield cluster


async def _create_user_and_topics(cluster: ProductionCluster, topics: Mapping[str, int]) -> None:
    async with client.Admin(**cluster.administrator) as admin:
        await production.create_user(admin)
        for name, partitions in topics.items():
            await admin.create_topic(name, partitions)
