"""The settings that we advise for production (`deploy/docker/production/`), for Ottla and Apache Kafka."""

import asyncio
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import Any, Final

from tests.support.certificates import Certificates, create_certificates
from tests.support.nodes.ottla_node import OttlaNode

from bench.cases.case import BOTH, Case
from bench.contenders import Contender
from bench.figures import Figures
from bench.nodes import ROOT, TIMEOUT_S, Nodes
from ottla import client
from ottla.config.properties_file import parse_properties
from ottla.protocol.acls import Acl, PatternType, PermissionType
from ottla.protocol.authorization import Operation, ResourceType
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType

_PROPERTIES = ROOT / "deploy/docker/production/node.properties"
_ONLY_IN_CONTAINERS = ("log.dirs", "ottla.metrics.listener")
_JAAS = "scram-sha-512.sasl.jaas.config"
_USER = "hospital"
_PASSWORD = "secret"
_MECHANISM: Final = "SCRAM-SHA-512"
_ALLOWED = (
    (ResourceType.TOPIC, Operation.READ),
    (ResourceType.TOPIC, Operation.WRITE),
    (ResourceType.GROUP, Operation.READ),
    (ResourceType.TRANSACTIONAL_ID, Operation.WRITE),
)
_NEVER = 2**63 - 1


@dataclass(frozen=True)
class ProductionCluster:
    """Three controllers and three brokers with TLS, SCRAM and ACLs, and the settings of their clients."""

    nodes: Nodes
    certificates: Certificates

    @property
    def administrator(self) -> dict[str, Any]:
        """The arguments of Ottla's client for a super user."""
        return {
            "bootstrap_servers": f"127.0.0.1:{self.nodes.each[0].controller_port}",
            "security_protocol": "SSL",
            "ssl_truststore_location": str(self.certificates.authority),
            "ssl_keystore_location": str(self.certificates.server),
        }

    @property
    def application(self) -> dict[str, Any]:
        """The arguments of Ottla's client for a user with ACLs."""
        return {
            "bootstrap_servers": self.nodes.bootstrap,
            "security_protocol": "SASL_SSL",
            "ssl_truststore_location": str(self.certificates.authority),
            "sasl_mechanism": _MECHANISM,
            "sasl_username": _USER,
            "sasl_password": _PASSWORD,
        }

    @property
    def librdkafka(self) -> dict[str, Any]:
        """The settings of librdkafka for the same user."""
        settings = {name.replace("_", "."): value for name, value in self.application.items()}
        settings["ssl.ca.location"] = settings.pop("ssl.truststore.location")
        return settings | {"log_level": 0}


@contextmanager
def production_cluster(contender: Contender, topics: Mapping[str, int]) -> Iterator[ProductionCluster]:
    """Start a cluster. `topics` has the number of partitions of each topic to create."""
    with contender.new(3, controllers=3) as nodes:
        cluster = ProductionCluster(nodes, create_certificates(nodes.each[0].directory))
        settings = _node_settings(cluster.certificates)
        for node in nodes.controllers:
            _override(node, settings)
        for node in nodes.each:
            listeners = f"CLIENTS://127.0.0.1:{node.port},CLUSTER://127.0.0.1:{node.controller_port}"
            _override(node, settings | {"listeners": listeners})
        nodes.start()
        for node in nodes.each:
            node.wait_until_started(TIMEOUT_S)
        asyncio.run(_create_user_and_topics(cluster, topics))
        yield cluster


def _node_settings(certificates: Certificates) -> dict[str, str]:
    """Return the settings for production, with the benchmark's certificates."""
    advised = parse_properties(_PROPERTIES.read_bytes())
    return {key: value for key, value in advised.items() if key not in _ONLY_IN_CONTAINERS} | {
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": str(certificates.server),
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": str(certificates.authority),
        "super.users": "User:CN=server",
        f"listener.name.clients.{_JAAS}": advised[_JAAS],  # Apache Kafka needs the prefix
    }


def _override(node: OttlaNode, settings: Mapping[str, str]) -> None:
    assert node.properties is not None, "every node of a cluster has a properties file"
    with node.properties.open("a") as file:
        file.writelines(f"{key}={value}\n" for key, value in settings.items())


async def _create_user_and_topics(cluster: ProductionCluster, topics: Mapping[str, int]) -> None:
    acls = [
        Acl(kind, "*", PatternType.LITERAL, f"User:{_USER}", "*", operation, PermissionType.ALLOW)
        for kind, operation in _ALLOWED
    ]
    async with client.Admin(**cluster.administrator) as admin:
        await admin.set_password(_USER, _PASSWORD, mechanism=_MECHANISM)
        await admin.create_acls(acls)
        for name, partitions in topics.items():
            await admin.create_topic(name, partitions)


async def set_syncs(administrator: Mapping[str, Any], *, syncs: bool) -> None:
    """Let all brokers sync each write before they acknowledge it, or restore Kafka's default."""
    async with client.Admin(**administrator) as admin:
        brokers = ConfigResource(ConfigResourceType.BROKER, "")
        await admin.alter_configs(brokers, {"log.flush.interval.messages": str(1 if syncs else _NEVER)}, [])


def with_syncs(case: Case, nodes_of: Callable[[Contender], Nodes] = Contender.shared) -> Case:
    """Return the same case with an fsync before each acknowledgement. `nodes_of` returns the case's nodes."""

    def measure(contender: Contender) -> Figures:
        administrator = {"bootstrap_servers": nodes_of(contender).bootstrap}
        asyncio.run(set_syncs(administrator, syncs=True))
        try:
            return case.measure(contender)
        finally:
            asyncio.run(set_syncs(administrator, syncs=False))

    return replace(case, title=f"{case.title}, with fsync", measure=measure, on=BOTH)
