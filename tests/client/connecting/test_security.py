"""Tests for client encryption and authentication."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ottla.client import Consumer, Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.call import Node
from ottla.protocol.errors import ApiError
from tests.cli.kafka import our_tools
from tests.client.running import run
from tests.support.secured import SCRAM, Secured, secured_node

pytestmark = pytest.mark.needs("openssl")
MECHANISMS = ("PLAIN", *SCRAM, "OAUTHBEARER")


@pytest.fixture(scope="module", params=["ottla", pytest.param("apache", marks=pytest.mark.needs("kafka"))])
def node(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Secured]:
    with secured_node(tmp_path_factory.mktemp("secured"), request.param) as running:
        yield running


def credentials(mechanism: str, node: Secured) -> dict[str, Any]:
    if mechanism == "OAUTHBEARER":
        return {"sasl_mechanism": mechanism, "sasl_oauth_token": node.new_token}
    return {"sasl_mechanism": mechanism, "sasl_username": "ana", "sasl_password": "secret"}


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_a_client_authenticates(node: Secured, topic: str, mechanism: str) -> None:
    settings = {
        "bootstrap_servers": node.sasl,
        "security_protocol": "SASL_SSL",
        **node.trust,
        **credentials(mechanism, node),
    }

    async def work() -> None:
        async with Producer(**settings) as producer:
            await producer.send(topic, b"secret")
        async with Consumer(topic, auto_offset_reset="earliest", **settings) as consumer:
            assert (await anext(aiter(consumer))).value == b"secret"

    run(work)


def test_a_client_authenticates_with_a_certificate(node: Secured, topic: str) -> None:
    async def work() -> None:
        async with Producer(
            bootstrap_servers=node.tls,
            security_protocol="SSL",
            ssl_keystore_location=str(node.certificates.client),
            **node.trust,
        ) as producer:
            await producer.send(topic, b"secret")

    run(work)


def error_of(**settings: Any) -> str:
    found = []

    async def work() -> None:
        with pytest.raises(ApiError) as raised:
            await Producer(**settings).start()
        found.append(str(raised.value))

    run(work)
    return found[0]


@pytest.mark.parametrize("mechanism", MECHANISMS[:3])
def test_a_wrong_password_fails_immediately(node: Secured, mechanism: str) -> None:
    wrong = {**credentials(mechanism, node), "sasl_password": "wrong"}
    message = error_of(bootstrap_servers=node.sasl, security_protocol="SASL_SSL", **node.trust, **wrong)
    assert message.startswith("Authentication failed")


def test_an_untrusted_ca_fails_immediately(node: Secured) -> None:
    message = error_of(
        bootstrap_servers=node.sasl, security_protocol="SASL_SSL", **credentials("PLAIN", node)
    )
    assert message.startswith(f"The certificate of {node.sasl} is not trusted: ")


def test_the_error_for_a_plaintext_client_explains_that_tls_is_required(node: Secured) -> None:
    message = error_of(bootstrap_servers=node.sasl, socket_connection_setup_timeout_ms=500)
    assert "it uses TLS. Set security.protocol=SSL (or SASL_SSL) for the client." in message


def test_a_missing_password_is_reported() -> None:
    with pytest.raises(ValueError, match=r"sasl_password is missing\. PLAIN requires it\."):
        Producer(security_protocol="SASL_SSL", sasl_mechanism="PLAIN", sasl_username="ana")


def test_kafka_tools_read_the_same_properties(node: Secured, topic: str, tmp_path: Path) -> None:
    config = tmp_path / "client.properties"
    config.write_text(
        "security.protocol=SASL_SSL\nssl.truststore.type=PEM\n"
        f"ssl.truststore.location={node.certificates.authority}\nsasl.mechanism=SCRAM-SHA-256\n"
        "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
        'username="ana" password="secret";\n'
    )
    command = ["kafka-topics", "--bootstrap-server", node.sasl, "--command-config", str(config)]
    done = our_tools.output_of([*command, "--create", "--topic", topic], [], {})
    assert done.out == f"Created topic {topic}.\n"


def token_settings(node: Secured) -> dict[str, Any]:
    return {
        "bootstrap_servers": node.sasl,
        "security_protocol": "SASL_SSL",
        "sasl_mechanism": "OAUTHBEARER",
        **node.trust,
    }


def test_clients_survive_any_error_from_their_token_function(node: Secured, topic: str) -> None:
    failures: list[Exception] = []

    def token() -> str:
        if failures:
            raise failures.pop()
        return node.new_token()

    async def fail_next_login(client: Producer | Consumer) -> None:
        (await cluster_of(client).channel(Node(*cluster_of(client).view.nodes))).abort()
        failures.append(KeyError("access_token"))

    async def work() -> None:
        settings: dict[str, Any] = token_settings(node) | {"sasl_oauth_token": token}
        async with Producer(**settings) as producer:
            await fail_next_login(producer)
            await producer.send(topic, b"first")
            assert not failures
        async with Consumer(topic, auto_offset_reset="earliest", **settings) as consumer:
            await fail_next_login(consumer)
            assert (await anext(aiter(consumer))).value == b"first"
            await consumer.end_offsets(consumer.assignment)
        assert not failures

    run(work)


def test_a_missing_token_is_reported_at_startup(node: Secured) -> None:
    def token() -> str:
        raise FileNotFoundError

    producer = Producer(
        **token_settings(node), sasl_oauth_token=token, socket_connection_setup_timeout_ms=1000
    )
    with pytest.raises(ApiError, match="sasl_oauth_token raised FileNotFoundError"):
        run(producer.start)


def test_an_async_token_function_is_rejected(node: Secured) -> None:
    async def token() -> str:
        return "token"

    settings: dict[str, Any] = token_settings(node) | {"sasl_oauth_token": token}
    with pytest.raises(TypeError, match="plain function"):
        Producer(**settings)
