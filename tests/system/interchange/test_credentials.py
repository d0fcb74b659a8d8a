"""Tests that Apache Kafka picks up the ACLs, passwords, quotas and tokens that Ottla stored."""

from pathlib import Path

import pytest

from tests.cli.kafka.kafka_tools import LOG4J, kafka_tools
from tests.cli.kafka.transcript import TOOLS
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.oracle.apache_kafka import ApacheKafka

pytestmark = pytest.mark.needs("kafka")
MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"
ADMIN = f'{MODULE} username="admin" password="secret"'
SETTINGS = {
    "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "listener.name.plaintext.plain.sasl.jaas.config": f'{ADMIN} user_admin="secret";',
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:admin;User:ANONYMOUS",
    "delegation.token.secret.key": "key",
}
CHANGES = [
    ["kafka-acls", "--add", "--allow-principal", "User:alice", "--operation", "Read", "--topic", "t"],
    ["kafka-configs", "--alter", "--user", "alice", "--add-config", "SCRAM-SHA-256=[password=secret]"],
    ["kafka-configs", "--alter", "--user", "alice", "--add-config", "producer_byte_rate=1024"],
    ["kafka-delegation-tokens", "--create", "--max-life-time-period", "-1"],
]
VIEWS = [
    ["kafka-acls", "--list"],
    ["kafka-configs", "--describe", "--entity-type", "users"],
    ["kafka-delegation-tokens", "--describe", "--owner-principal", "User:admin"],
]


def test_kafka_lists_the_same_entries_as_ottla(tmp_path: Path) -> None:
    kafka = ApacheKafka(tmp_path / "kafka", overrides=SETTINGS)
    kafka.format()
    ours = OttlaNode(tmp_path / "ottla", properties=kafka.configure(), port=kafka.port)
    login, log4j = tmp_path / "client.properties", tmp_path / "tools.yaml"
    login.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={ADMIN};\n")
    log4j.write_text(LOG4J)
    options = ["--bootstrap-server", kafka.bootstrap, "--command-config", str(login)]
    with kafka_tools(log4j) as tools:

        def run(tool: str, *arguments: str) -> str:
            out, error, code = tools.run(TOOLS[tool].java_class, [*options, *arguments], "")
            assert code == 0, out + error
            return out

        try:
            ours.start()
            for command in CHANGES:
                run(*command)
            listed = [run(*command) for command in VIEWS]
            ours.stop()
            kafka.start()
            assert [run(*command) for command in VIEWS] == listed
            assert all("User:a" in text or "'alice'" in text for text in listed)
        finally:
            ours.kill()
            kafka.kill()
