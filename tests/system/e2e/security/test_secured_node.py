"""Tests for a node on which every listener requires authentication."""

import json
import time
from collections.abc import Iterator
from typing import Any

import pytest
from confluent_kafka import Consumer, Producer

from ottla.client.admin import ConfigResource, ConfigResourceType
from ottla.client.blocking import Admin
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.metadata_request import MetadataRequest
from ottla.protocol.wire.messages.sasl_authenticate_request import SaslAuthenticateRequest
from ottla.protocol.wire.messages.sasl_handshake_request import SaslHandshakeRequest
from tests.support.certificates import create_certificates
from tests.support.nodes.ottla_node import OttlaNode, ottla_node
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until
from tests.system.differential.recorder import Connection, ConnectionClosed

pytestmark = pytest.mark.needs("openssl")
DELAY_MS = 200
ANA = b"\0ana\0secret"


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OttlaNode]:
    directory = tmp_path_factory.mktemp("secured")
    files = create_certificates(directory)
    clients, expiring, controller = free_ports(3)
    module = "org.apache.kafka.common.security.plain.PlainLoginModule required"
    properties = {
        "listeners": (
            f"CLIENTS://127.0.0.1:{clients},EXPIRING://127.0.0.1:{expiring},"
            f"CONTROLLER://127.0.0.1:{controller}"
        ),
        "listener.security.protocol.map": (
            "CLIENTS:SASL_PLAINTEXT,EXPIRING:SASL_PLAINTEXT,CONTROLLER:SASL_SSL"
        ),
        "inter.broker.listener.name": "CLIENTS",
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{controller}",
        "ssl.keystore.location": str(files.server),
        "ssl.truststore.location": str(files.authority),
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "sasl.server.max.receive.size": "1000",
        "connection.failed.authentication.delay.ms": str(DELAY_MS),
        "plain.sasl.jaas.config": (
            f'{module} username="node" password="n0de" user_node="n0de" user_ana="secret" user_ben="secret";'
        ),
        "listener.name.expiring.connections.max.reauth.ms": "1200",
        "ottla.audit.log.file": str(directory / "audit.log"),
        "offsets.topic.num.partitions": "1",
    }
    overrides = [f"{name}={value}" for name, value in properties.items()]
    with ottla_node(directory, port=clients, overrides=overrides) as running:
        running.controller_port = expiring
        yield running


@pytest.fixture
def connection(node: OttlaNode) -> Iterator[Connection]:
    opened = Connection(node.port)
    yield opened
    opened.close()


def ask(connection: Connection, api: str, request: Message, version: int = 1) -> Any:
    connection.send(api, version, request)
    return connection.receive(api, version)


def log_in(connection: Connection, message: bytes = ANA) -> Any:
    assert not ask(connection, "sasl_handshake", SaslHandshakeRequest(mechanism="PLAIN")).error_code
    return ask(connection, "sasl_authenticate", SaslAuthenticateRequest(auth_bytes=message))


def test_a_node_works_without_an_unauthenticated_listener(node: OttlaNode) -> None:
    settings = {
        "bootstrap.servers": node.bootstrap,
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "PLAIN",
        "sasl.username": "ana",
        "sasl.password": "secret",
    }
    producer = Producer(settings)
    producer.produce("topic", b"value")
    assert producer.flush(30) == 0
    consumer = Consumer({**settings, "group.id": "group", "auto.offset.reset": "earliest"})
    consumer.subscribe(["topic"])
    message = consumer.poll(30)
    consumer.close()
    assert message is not None
    assert message.value() == b"value"


def test_an_unauthenticated_client_can_only_request_api_versions(connection: Connection) -> None:
    assert ask(connection, "api_versions", ApiVersionsRequest()).api_keys
    with pytest.raises(ConnectionClosed):
        ask(connection, "metadata", MetadataRequest())


def test_a_client_logs_in(connection: Connection) -> None:
    assert log_in(connection).error_code == ErrorCode.NONE
    assert ask(connection, "metadata", MetadataRequest()).brokers


def test_the_response_to_a_failed_login_is_delayed(connection: Connection) -> None:
    start_s = time.monotonic()
    response = log_in(connection, b"\0ana\0wrong")
    assert response.error_code == ErrorCode.SASL_AUTHENTICATION_FAILED
    assert response.error_message == "Authentication failed: Invalid username or password"
    assert time.monotonic() - start_s >= DELAY_MS / 1000
    with pytest.raises(ConnectionClosed):
        connection.receive_frame()


def test_an_unauthenticated_client_cannot_send_large_requests(connection: Connection) -> None:
    with pytest.raises(ConnectionClosed):
        log_in(connection, bytes(2_000))


def test_an_authenticated_client_can_send_large_requests(connection: Connection) -> None:
    log_in(connection)
    connection.send("metadata", 1, MetadataRequest(), *[MetadataRequest()] * 100)
    assert connection.receive("metadata", 1).brokers


def test_the_error_for_an_unknown_mechanism_lists_the_enabled_ones(connection: Connection) -> None:
    response = ask(connection, "sasl_handshake", SaslHandshakeRequest(mechanism="GSSAPI"))
    assert (response.error_code, response.mechanisms) == (ErrorCode.UNSUPPORTED_SASL_MECHANISM, ["PLAIN"])
    with pytest.raises(ConnectionClosed):
        connection.receive_frame()


def test_older_clients_send_sasl_messages_without_a_header(connection: Connection) -> None:
    ask(connection, "sasl_handshake", SaslHandshakeRequest(mechanism="PLAIN"), version=0)
    connection.send_raw(len(ANA).to_bytes(4, "big") + ANA)
    assert connection.receive_frame() == b""
    assert ask(connection, "metadata", MetadataRequest()).brokers


def test_reauthentication_is_rejected_if_the_session_never_expires(connection: Connection) -> None:
    log_in(connection)
    again = ask(connection, "sasl_handshake", SaslHandshakeRequest(mechanism="PLAIN"))
    assert again.error_code == ErrorCode.ILLEGAL_SASL_STATE
    more = ask(connection, "sasl_authenticate", SaslAuthenticateRequest(auth_bytes=ANA))
    assert more.error_code == ErrorCode.ILLEGAL_SASL_STATE


@pytest.fixture
def expired(node: OttlaNode) -> Iterator[Connection]:
    """A connection whose session has just ended."""
    opened = Connection(node.controller_port)
    assert log_in(opened).session_lifetime_ms == 1_200
    opened.set_timeout(1.3)
    with pytest.raises(TimeoutError):
        opened.receive_frame()
    opened.set_timeout(10)
    yield opened
    opened.close()


def test_a_client_keeps_its_connection_if_it_reauthenticates(expired: Connection) -> None:
    log_in(expired)
    assert ask(expired, "metadata", MetadataRequest()).brokers


def test_a_client_is_disconnected_if_it_does_not_reauthenticate(expired: Connection) -> None:
    with pytest.raises(ConnectionClosed):
        ask(expired, "metadata", MetadataRequest())


def test_passwords_do_not_appear_in_the_output(node: OttlaNode) -> None:
    assert "secret" not in node.output.read_text()


def test_logins_are_in_the_audit_log(node: OttlaNode, connection: Connection) -> None:
    log_in(connection)
    other = Connection(node.port)
    log_in(other, b"\0eve\0wrong")
    other.close()
    events = [json.loads(line) for line in (node.directory / "audit.log").read_text().splitlines()]
    assert {"login", "failed login"} <= {event["event"] for event in events}
    assert "User:ana" in {event.get("principal") for event in events}
    assert "eve" in {event.get("user") for event in events}


def test_the_time_before_a_kerberos_relogin_can_be_changed(node: OttlaNode) -> None:
    broker, key = ConfigResource(ConfigResourceType.BROKER, "1"), "sasl.kerberos.min.time.before.relogin"
    with Admin(
        bootstrap_servers=node.bootstrap,
        security_protocol="SASL_PLAINTEXT",
        sasl_mechanism="PLAIN",
        sasl_username="ana",
        sasl_password="secret",
    ) as admin:
        admin.alter_configs(broker, {key: "30000"}, [])
        wait_until(
            lambda: (
                (key, "30000")
                in {(each.name, each.value) for each in admin.describe_configs([broker])[broker]}
            )
        )
