"""Tests that secrets never appear in logs, responses or tool output. Every configured secret contains
`canary`."""

import subprocess
from base64 import b64encode
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ottla.client import ApiError
from ottla.client.blocking import Admin
from ottla.protocol.wire.messages.describe_configs_request import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
)
from ottla.protocol.wire.messages.metadata_request import MetadataRequest
from ottla.protocol.wire.messages.sasl_authenticate_request import SaslAuthenticateRequest
from ottla.protocol.wire.messages.sasl_handshake_request import SaslHandshakeRequest
from tests.cli.kafka import our_tools
from tests.support.certificates import create_certificates
from tests.support.identity_provider import IdentityProvider, allowing
from tests.support.nodes.ottla_node import OttlaNode, ottla_node
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until
from tests.system.differential.recorder import Connection

pytestmark = pytest.mark.needs("openssl")
MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"
NODE = 'username="node" password="canary-node" user_node="canary-node" user_ana="canary-ana"'
BROKER = 4
PROVIDER = IdentityProvider()


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OttlaNode]:
    directory = tmp_path_factory.mktemp("secrets")
    files = create_certificates(directory)
    store, trusted = files.server.with_suffix(".p12"), files.authority.with_suffix(".p12")
    export = ("openssl", "pkcs12", "-export", "-passout", "pass:canary-store")
    subprocess.run([*export, "-in", files.server, "-out", store], check=True)
    subprocess.run([*export, "-nokeys", "-in", files.authority, "-out", trusted], check=True)
    clients, encrypted, controller = free_ports(3)
    properties = {
        "listeners": (
            f"CLIENTS://127.0.0.1:{clients},ENCRYPTED://127.0.0.1:{encrypted},"
            f"CONTROLLER://127.0.0.1:{controller}"
        ),
        "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,ENCRYPTED:SSL,CONTROLLER:SASL_SSL",
        "inter.broker.listener.name": "CLIENTS",
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{controller}",
        "listener.name.controller.ssl.keystore.location": str(store),
        "listener.name.controller.ssl.keystore.password": "canary-store",
        "ssl.truststore.location": str(trusted),
        "ssl.truststore.password": "canary-store",
        "listener.name.encrypted.ssl.keystore.type": "PEM",
        # PEM allows any text before the key.
        "listener.name.encrypted.ssl.keystore.key": "canary\n" + files.server.with_suffix(".key").read_text(),
        "listener.name.encrypted.ssl.keystore.certificate.chain": files.server.with_suffix(
            ".crt"
        ).read_text(),
        "delegation.token.secret.key": "canary-tokens",
        **PROVIDER.properties(directory / "keys.json"),
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,OAUTHBEARER",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "plain.sasl.jaas.config": f"{MODULE} {NODE};",
        "sasl.oauthbearer.client.credentials.client.secret": "canary-oauth",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:node;User:ana",
        "ottla.audit.log.file": str(directory / "audit.log"),
    }
    overrides = [f"{name}={value}" for name, value in properties.items()]
    environment = {"KAFKA_LOG4J_ROOT_LOGLEVEL": "ALL", "KAFKA_OPTS": allowing(directory / "keys.json")}
    with ottla_node(directory, port=clients, overrides=overrides, environment=environment) as running:
        yield running


def logged_in(node: OttlaNode) -> Connection:
    connection = Connection(node.port)
    connection.send("sasl_handshake", 1, SaslHandshakeRequest(mechanism="PLAIN"))
    connection.receive("sasl_handshake", 1)
    connection.send("sasl_authenticate", 1, SaslAuthenticateRequest(auth_bytes=b"\0ana\0canary-ana"))
    assert not connection.receive("sasl_authenticate", 1).error_code
    return connection


def logs_of(node: OttlaNode) -> str:
    return node.output.read_text() + (node.directory / "audit.log").read_text()


def admin_of(node: OttlaNode, **login: Any) -> Admin:
    return Admin(bootstrap_servers=node.bootstrap, security_protocol="SASL_PLAINTEXT", **login)


def test_responses_omit_secret_config_values(node: OttlaNode) -> None:
    connection = logged_in(node)
    resource = DescribeConfigsResource(resource_type=BROKER, resource_name="1")
    request = DescribeConfigsRequest(resources=[resource], include_synonyms=True, include_documentation=True)
    connection.send("describe_configs", 4, request)
    response = connection.receive_frame()
    connection.close()
    assert b"ssl.keystore.password" in response
    assert b"canary" not in response


def test_tools_do_not_print_passwords(node: OttlaNode, tmp_path: Path) -> None:
    client_file = tmp_path / "client.properties"

    def output(user: str, *arguments: str) -> str:
        client_file.write_text(
            f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={MODULE} {user};\n"
        )
        server = ["--bootstrap-server", node.bootstrap, "--command-config", str(client_file)]
        done = our_tools.output_of(["kafka-configs", *server, *arguments], [], {})
        return done.out + done.err

    right, wrong = 'username="ana" password="canary-ana"', 'username="ana" password="canary-wrong"'
    ana = ("--entity-type", "users", "--entity-name", "ana")
    broker = ("--entity-type", "brokers", "--entity-name", "1")
    key = "listener.name.encrypted.ssl.key.password"
    outputs = [
        output(right, "--alter", *ana, "--add-config", "SCRAM-SHA-256=[password=canary-scram]"),
        output(right, "--alter", *ana, "--add-config", "SCRAM-SHA-256=[iterations=1,password=canary-scram]"),
        output(right, "--describe", *ana),
        output(right, "--describe", "--all", *broker),
        output(right, "--alter", *broker, "--add-config", f"{key}=canary"),
        output(right, "--alter", *broker, "--add-config", "listener.name.encrypted.ssl.keystore.key=canary"),
        output(right, "--alter", *broker, "--add-config", "delegation.token.secret.key=canary"),
        output(wrong, "--describe", *ana),
        output(f'{right} broken="canary', "--describe", *ana),
    ]
    assert [text for text in outputs if "canary" in text] == []


def test_passwords_are_not_logged_at_any_level(node: OttlaNode) -> None:
    connection = logged_in(node)
    connection.send("metadata", 1, MetadataRequest())
    connection.receive("metadata", 1)
    connection.close()
    wrong = Connection(node.port)
    wrong.send("sasl_handshake", 1, SaslHandshakeRequest(mechanism="PLAIN"))
    wrong.receive("sasl_handshake", 1)
    wrong.send("sasl_authenticate", 1, SaslAuthenticateRequest(auth_bytes=b"\0ana\0canary-wrong"))
    wrong.receive("sasl_authenticate", 1)
    wrong.close()
    logs = logs_of(node)
    assert "DEBUG" in logs
    assert [line for line in logs.splitlines() if "canary" in line] == []


def test_access_tokens_never_appear_in_logs_or_errors(node: OttlaNode) -> None:
    valid, expired = PROVIDER.new_token(), PROVIDER.new_token(exp=1)
    with admin_of(node, sasl_mechanism="OAUTHBEARER", sasl_oauth_token=valid) as admin:
        admin.list_topics()
    with pytest.raises(ApiError, match="invalid_token") as refused:
        admin_of(node, sasl_mechanism="OAUTHBEARER", sasl_oauth_token=expired).start()
    for token in (valid, expired):
        signature = token.rpartition(".")[2]
        assert signature not in logs_of(node) + str(refused.value)


def test_delegation_token_secrets_are_not_logged(node: OttlaNode) -> None:
    with admin_of(node, sasl_mechanism="PLAIN", sasl_username="ana", sasl_password="canary-ana") as owner:
        token = owner.create_delegation_token()
        wait_until(owner.describe_delegation_tokens)
        password = b64encode(token.hmac).decode()
        login = {"sasl_username": token.id, "sasl_password": password, "sasl_tokenauth": True}
        with admin_of(node, sasl_mechanism="SCRAM-SHA-256", **login) as admin:
            admin.list_topics()
        owner.renew_delegation_token(token.hmac, 600_000)
        owner.expire_delegation_token(token.hmac)
    logs = logs_of(node)
    assert [text for text in ("canary", password, token.hmac.hex(), repr(token.hmac)) if text in logs] == []
