"""Tests for authenticating nodes and clients with Kerberos tickets (GSSAPI)."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from uuid import uuid4

import pytest

from ottla.config.config_exception import ConfigException
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.oracle.apache_kafka import CLUSTER_ID, ApacheKafka, run_tool
from tests.support.oracle.ports import free_ports
from tests.system.clients.kerberos_realm import REALM, KerberosRealm, kerberos_realm

pytestmark = pytest.mark.needs("krb5kdc", "gssapi")


def login_module(principal: str, keytab: Path) -> str:
    return (
        "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true "
        f'keyTab="{keytab}" principal="{principal}@{REALM}" serviceName="kafka";'
    )


@pytest.fixture(scope="module")
def realm(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KerberosRealm]:
    with kerberos_realm(tmp_path_factory.mktemp("realm")) as running:
        yield running


@pytest.fixture(scope="module")
def bootstrap(realm: KerberosRealm, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """Start a controller and a broker, which log in to each other. Return the broker's address."""
    controller, broker = free_ports(2)
    module = login_module("kafka/localhost", realm.keytab("kafka/localhost"))
    shared = {
        "controller.quorum.bootstrap.servers": f"localhost:{controller}",
        "controller.listener.names": "CONTROLLER",
        "listener.security.protocol.map": "CONTROLLER:SASL_PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
        "inter.broker.listener.name": "CLIENTS",
        "sasl.mechanism.inter.broker.protocol": "GSSAPI",
        "sasl.mechanism.controller.protocol": "GSSAPI",
        "gssapi.sasl.jaas.config": module,
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:kafka;User:ana",
        "offsets.topic.replication.factor": "1",
    }
    roles = {
        "controller": {"node.id": "1", "listeners": f"CONTROLLER://localhost:{controller}"},
        "broker": {"node.id": "2", "listeners": f"CLIENTS://localhost:{broker}"},
    }
    # The broker finds the realm the way a JVM does. For the controller, KRB5_CONFIG overrides an empty file.
    environments = {
        "controller": realm.environment | {"KAFKA_OPTS": f"-Djava.security.krb5.conf={os.devnull}"},
        "broker": realm.environment | {"KAFKA_OPTS": f"-Djava.security.krb5.conf={realm.configuration}"},
    }
    del environments["broker"]["KRB5_CONFIG"]
    with ExitStack() as stack:
        nodes = []
        for role, own in roles.items():
            directory = tmp_path_factory.mktemp(role)
            given = {"process.roles": role, "log.dirs": str(directory / "data"), **shared, **own}
            properties = directory / "server.properties"
            properties.write_text("".join(f"{key}={value}\n" for key, value in given.items()))
            format_ = [sys.executable, "-m", "ottla", "storage", "format", "--config", str(properties)]
            initial = ["--standalone"] if role == "controller" else []
            subprocess.run([*format_, "--cluster-id", CLUSTER_ID, *initial], check=True, capture_output=True)
            node = OttlaNode(directory, properties, environment=environments[role])
            stack.callback(node.kill)
            node.launch()
            nodes.append(node)
        for node in nodes:
            node.wait_until_started()
        yield f"localhost:{broker}"


@pytest.fixture(scope="module")
def client_properties(realm: KerberosRealm, tmp_path_factory: pytest.TempPathFactory) -> str:
    """Return the path of the properties for a login as `ana`."""
    file = tmp_path_factory.mktemp("client") / "client.properties"
    module = login_module("ana", realm.keytab("ana"))
    file.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.jaas.config={module}\n")
    return str(file)


def create_topic(bootstrap: str, client_properties: str, realm: KerberosRealm) -> None:
    topic = f"kerberos-{uuid4()}"
    command = [sys.executable, "-m", "ottla", "topics", "--bootstrap-server", bootstrap]
    done = subprocess.run(
        [*command, "--command-config", client_properties, "--create", "--topic", topic],
        env={**os.environ, **realm.environment},
        capture_output=True,
        text=True,
        timeout=60,
    )
    assert done.stdout == f"Created topic {topic}.\n", done.stderr


def test_tools_log_in(bootstrap: str, client_properties: str, realm: KerberosRealm) -> None:
    create_topic(bootstrap, client_properties, realm)


@pytest.mark.needs("kafka")
def test_java_clients_log_in(
    bootstrap: str, client_properties: str, realm: KerberosRealm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("JAVA_TOOL_OPTIONS", f"-Djava.security.krb5.conf={realm.configuration}")
    topic = f"kerberos-{uuid4()}"
    options = ("--bootstrap-server", bootstrap, "--command-config", client_properties, "--create")
    done = run_tool("org.apache.kafka.tools.TopicCommand", *options, "--topic", topic)
    assert done.stdout == f"Created topic {topic}.\n", done.stderr


@pytest.mark.needs("kafka")
def test_tools_log_in_to_apache_kafka(
    client_properties: str, realm: KerberosRealm, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in realm.environment.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setenv("JAVA_TOOL_OPTIONS", f"-Djava.security.krb5.conf={realm.configuration}")
    clients, controller, port = free_ports(3)
    addresses = (
        f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller},LOGIN://localhost:{clients}"
    )
    module = login_module("kafka/localhost", realm.keytab("kafka/localhost"))
    given = {
        "listeners": addresses,
        "advertised.listeners": addresses,
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{controller}",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
        "listener.name.login.gssapi.sasl.jaas.config": module,
    }
    node = ApacheKafka(tmp_path / "node", overrides=given)
    node.format()
    try:
        node.start()
        create_topic(f"localhost:{clients}", client_properties, realm)
    finally:
        node.kill()


def test_a_missing_krb5_conf_in_kafka_opts_does_not_hide_the_default_file(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    from ottla.net.kerberos import KerberosKeys, KerberosService  # needs gssapi

    monkeypatch.setenv("KAFKA_OPTS", "-Djava.security.krb5.conf=/missing/krb5.conf")
    with pytest.raises(ConfigException, match="Can't use the Kerberos keys"):
        KerberosService(KerberosKeys(f"kafka/localhost@{REALM}", "/missing/keytab", None))
    assert "KRB5_CONFIG" not in os.environ
