"""A worker refuses to serve its REST interface unsafely."""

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
        ({"listeners": "localhost:8083"}, "has the form http://HOST:PORT"),
        ({"listeners": ""}, "Give an address"),
        ({"rest.extension.classes": "com.example.Guard"}, "The only extension is"),
        ({"rest.extension.classes": BASIC_AUTH}, "needs a JAAS file"),
        ({"rest.password.file": "/no/such/file"}, "can't be read"),
    ],
)
def test_an_unsafe_or_wrong_configuration_is_refused(properties: dict[str, str], message: str) -> None:
    with pytest.raises(ConfigException, match=message):
        login_of(properties)


def test_behind_a_proxy_the_worker_starts_and_keeps_the_logins_that_it_has() -> None:
    exposed = {"listeners": "http://:8083", "rest.behind.proxy": "true"}
    assert login_of(exposed) is None
    assert isinstance(login_of(exposed | SASL), ClusterAuthenticator)


def test_required_client_certificates_are_a_login() -> None:
    properties = {"listeners": "https://:8083", "listeners.https.ssl.client.auth": "required"}
    assert isinstance(login_of(properties), CertificateAuthenticator)


def test_kafkas_extension_names_its_password_file_in_the_jaas_file(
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
def test_other_workers_get_a_listener_that_they_can_reach(properties: dict[str, str], url: str) -> None:
    listeners = [parse_listener("http://localhost:1"), parse_listener("https://worker:2")]
    assert advertised_url(WorkerConfig.from_properties(properties), listeners) == url
