"""Tests that Ottla and Apache Kafka nodes authenticate to each other with certificates and with SCRAM."""

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.cli.kafka import our_tools
from tests.support.certificates import create_certificates
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.oracle.apache_kafka import CLUSTER_ID, ApacheKafka
from tests.support.oracle.ports import free_ports

pytestmark = pytest.mark.needs("kafka", "openssl")
MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule required"
USER = 'username="node" password="secret"'
SCRAM = "SCRAM-SHA-512=[name=node,password=secret]"


class MixedCluster:
    """A controller and broker of Ottla, and a broker of Apache Kafka. No listener is open."""

    def __init__(self, directory: Path) -> None:
        self._directory, self._files = directory, create_certificates(directory)
        self._controller_port, *self._ports = free_ports(3)
        self.ottla = OttlaNode(directory / "ottla", self._node(1, "broker,controller").configure())
        self.apache = self._node(2, "broker")
        format_ottla = ["storage", "format", "-c", str(self.ottla.properties), "-t", CLUSTER_ID]
        subprocess.run([sys.executable, "-m", "ottla", *format_ottla, "--add-scram", SCRAM], check=True)
        self.apache.format()

    def _node(self, node_id: int, roles: str) -> ApacheKafka:
        """Return a node of Apache Kafka, whose configuration Ottla can use too."""
        cluster = f"CLUSTER://127.0.0.1:{self._ports[node_id - 1]}"
        controller = f",CONTROLLER://127.0.0.1:{self._controller_port}" if "controller" in roles else ""
        properties = {
            "process.roles": roles,
            "node.id": str(node_id),
            "controller.quorum.voters": f"1@127.0.0.1:{self._controller_port}",
            "listeners": cluster + controller,
            "advertised.listeners": cluster + controller,
            "inter.broker.listener.name": "CLUSTER",
            "listener.security.protocol.map": "CONTROLLER:SSL,CLUSTER:SASL_SSL",
            "listener.name.controller.ssl.client.auth": "required",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": str(self._files.server),
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": str(self._files.authority),
            "sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
            "listener.name.cluster.scram-sha-512.sasl.jaas.config": f"{MODULE} {USER};",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:CN=server;User:node",
        }
        return ApacheKafka(self._directory / f"node-{node_id}", static_voter=True, overrides=properties)

    @property
    def client_file(self) -> Path:
        path = self._directory / "client.properties"
        path.write_text(
            "security.protocol=SASL_SSL\n"
            f"ssl.truststore.type=PEM\nssl.truststore.location={self._files.authority}\n"
            f"sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config={MODULE} {USER};\n"
        )
        return path

    def run(self, tool: str, *arguments: str, stdin: str = "") -> str:
        server = ["--bootstrap-server", f"127.0.0.1:{self._ports[0]}"]
        server += ["--command-config", str(self.client_file)]
        done = our_tools.output_of([tool, *server, *arguments], [stdin] if stdin else [], {})
        assert not done.code, done.err
        return done.out


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[MixedCluster]:
    running = MixedCluster(tmp_path)
    try:
        running.ottla.start()
        running.apache.start()
        yield running
    finally:
        running.apache.kill()
        running.ottla.kill()


@pytest.mark.slow
def test_replicas_stay_in_sync_without_an_unauthenticated_listener(cluster: MixedCluster) -> None:
    cluster.run("kafka-topics", "--create", "--topic", "t", "--replica-assignment", "1:2,2:1")
    cluster.run("kafka-console-producer", "--topic", "t", "--request-required-acks", "all", stdin="a\nb\n")
    described = cluster.run("kafka-topics", "--describe", "--topic", "t")
    assert "Isr: 1,2" in described
    assert "Isr: 2,1" in described
