"""Tests that a worker rejects unsafe configurations for its REST API."""

from pathlib import Path

import pytest

from ottla.config.config_exception import ConfigException
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.rest.security import advertised_url, rest_service
from ottla.web.cluster_authenticator import ClusterAuthenticator
from ottla.web.listeners import parse_listener
from ottla.web.local_authenticators import CertificateAuthenticator, PasswordFile

SASL = {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "PLAIN",
    "sasl.jaas.config": 'PlainLoginModule required username="app" password="secret";',
}
KERBEROS = SASL | {"sasl.mechanism": "GSSAPI", "sasl.kerberos.service.name": "kafka"}
BASIC_AUTH = "org.apache.kafka.connect.rest.basic.auth.extension.BasicAuthSecurityRestExtension"


def login_of(properties: dict[str, str]) -> object:
    return rest_service(WorkerConfig.from_properties(properties)).authenticator


@pytest.mark.parametrize(
    ("properties", "message"),
    [
        ({"listeners": "HTTP://:8083"}, "needs TLS and authentication"),
        ({"listeners": "http://localhost:1,https://worker:2"}, "needs authentication"),
        ({"listeners": "http://worker:8083", **SASL}, r"needs TLS\."),
        ({"listeners": "https://:1", "listeners.https.ssl.client.auth": "requested"}, "needs authentication"),
        pytest.param(KERBEROS, "The cluster requires authentication", marks=pytest.mark.needs("gssapi")),
        ({"listeners": "localhost:8083"}, "must have the form http://HOST:PORT"),
        ({"listeners": ""}, "Specify an address"),
        ({"rest.extension.classes": "com.example.Guard"}, "The only supported extension is"),
        ({"rest.extension.classes": BASIC_AUTH}, "needs a JAAS file"),
        ({"rest.password.file": "/no/such/file"}, "can't be read"),
    ],
)
def test_an_unsafe_or_invalid_configuration_is_rejected(properties: dict[str, str], message: str) -> None:
    with pytest.raises(ConfigException, match=message):
        login_of(properties)


def test_a_worker_behind_a_proxy_starts_and_keeps_its_configured_authentication() -> None:
    exposed = {"listeners": "http://:8083", "rest.behind.proxy": "true"}
    assert login_of(exposed) is None
    assert isinstance(login_of(exposed | SASL), ClusterAuthenticator)


def test_required_client_certificates_count_as_authentication() -> None:
    properties = {"listeners": "https://:8083", "listeners.https.ssl.client.auth": "required"}
    assert isinstance(login_of(properties), CertificateAuthenticator)


def test_the_kafka_basic_auth_extension_finds_its_password_file_in_the_jaas_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "users").write_text("ana: secret\n")
    module = "org.apache.kafka.connect.rest.basic.auth.extension.PropertyFileLoginModule"
    (tmp_path / "jaas").write_text(f'KafkaConnect {{ {module} required file="{tmp_path}/users"; }};')
    monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.auth.login.config={tmp_path}/jaas")
    assert isinstance(login_of({"rest.extension.classes": BASIC_AUTH}), PasswordFile)


@pytest.mark.parametrize(
    ("properties", "url"),
    [
        ({}, "https://worker:2"),
        ({"rest.advertised.listener": "HTTP"}, "http://localhost:1"),
        ({"rest.advertised.host.name": "::1", "rest.advertised.port": "3"}, "https://[::1]:3"),
    ],
)
def test_the_advertised_url_is_reachable_by_other_workers(properties: dict[str, str], url: str) -> None:
    listeners = [parse_listener("http://localhost:1"), parse_listener("https://worker:2")]
    assert advertised_url(WorkerConfig.from_properties(properties), listeners) == url
