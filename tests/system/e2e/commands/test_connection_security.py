"""Tests that `ottla status` explains why a client can't authenticate."""

import json
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from ottla.cli.main import run
from ottla.net.tls.issuing import Authority
from tests.support.nodes.ottla_node import ottla_node
from tests.support.oracle.ports import free_ports
from tests.support.secured import Secured, secured_node

pytestmark = pytest.mark.needs("openssl")


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Secured]:
    with secured_node(tmp_path_factory.mktemp("secured"), "ottla") as running:
        yield running


class Status:
    """Runs the command with a client's configuration."""

    def __init__(self, node: Secured, directory: Path, capsys: pytest.CaptureFixture[str]) -> None:
        self._node, self._file, self._capsys = node, directory / "client.properties", capsys

    def findings(self, address: str, **properties: str) -> list[tuple[str, str]]:
        """Return what is wrong, with the advice."""
        found = self._run(address, **properties)
        return [(each["message"], each["remedy"]) for each in found if not each["ok"]]

    def successes(self, address: str, **properties: str) -> list[str]:
        return [each["message"] for each in self._run(address, **properties) if each["ok"]]

    def _run(self, address: str, **properties: str) -> list[dict[str, str]]:
        lines = [f"{name.replace('_', '.')}={value}\n" for name, value in properties.items()]
        self._file.write_text("".join(lines))
        run(["status", address, "--command-config", str(self._file), "--json"])
        return list(json.loads(self._capsys.readouterr().out)["connection"])

    def with_user(self, password: str = "secret", mechanism: str = "SCRAM-SHA-256") -> dict[str, str]:
        module = "org.apache.kafka.common.security.scram.ScramLoginModule required"
        return {
            "security_protocol": "SASL_SSL",
            "ssl_truststore_location": str(self._node.certificates.authority),
            "sasl_mechanism": mechanism,
            "sasl_jaas_config": f'{module} username="ana" password="{password}";',
        }


@pytest.fixture
def status(node: Secured, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Status:
    return Status(node, tmp_path, capsys)


def test_the_correct_password_produces_no_findings(node: Secured, status: Status) -> None:
    assert status.findings(node.sasl, **status.with_user()) == []


def test_a_wrong_password_is_explained(node: Secured, status: Status) -> None:
    [(_, advice)] = status.findings(node.sasl, **status.with_user(password="wrong"))
    assert advice.startswith("The user name or the password is wrong, or the user has no password for")


def test_missing_credentials_are_explained(node: Secured, status: Status) -> None:
    trust = str(node.certificates.authority)
    [(what, advice)] = status.findings(node.sasl, security_protocol="SSL", ssl_truststore_location=trust)
    assert what == "it requires authentication"
    assert advice.startswith(
        "Set security.protocol=SASL_SSL, and sasl.mechanism to one of: PLAIN, SCRAM-SHA-256"
    )


def test_an_unknown_ca_is_explained(node: Secured, status: Status) -> None:
    [(what, advice)] = status.findings(node.sasl, security_protocol="SSL")
    assert "is not trusted" in what
    assert advice == "Set ssl.truststore.location to the certificate of the authority that signed it."


def test_an_expired_certificate_is_explained(status: Status, tmp_path: Path) -> None:
    authority = Authority.create(int(time.time() * 1000))
    trust, expired = tmp_path / "authority.pem", tmp_path / "node.pem"
    trust.write_bytes(authority.certificate)
    expired.write_bytes(authority.issue("node", ["127.0.0.1"], wall_ms=0))
    plain, tls, controller = free_ports(3)
    overrides = [
        f"listeners=PLAINTEXT://127.0.0.1:{plain},SSL://127.0.0.1:{tls},CONTROLLER://127.0.0.1:{controller}",
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
        f"controller.quorum.bootstrap.servers=127.0.0.1:{controller}",
        f"ssl.keystore.location={expired}",
    ]
    with ottla_node(tmp_path, port=plain, overrides=overrides):
        [(what, advice)] = status.findings(
            f"127.0.0.1:{tls}", security_protocol="SSL", ssl_truststore_location=str(trust)
        )
    assert "certificate has expired" in what
    assert advice.startswith("Create a new certificate for the node")


def test_a_missing_client_certificate_is_explained(node: Secured, status: Status) -> None:
    trust = str(node.certificates.authority)
    [(what, advice)] = status.findings(node.tls, security_protocol="SSL", ssl_truststore_location=trust)
    assert what == "it uses TLS, but requires a client certificate"
    assert "ssl.keystore.location" in advice


def test_a_plaintext_connection_to_a_tls_port_is_explained(node: Secured, status: Status) -> None:
    assert status.findings(node.sasl)[0][0] == "it uses TLS"


def test_the_check_reports_the_client_principal(node: Secured, status: Status) -> None:
    assert "it accepts the client as User:ana" in status.successes(node.sasl, **status.with_user())
    certificate = {
        "security_protocol": "SSL",
        "ssl_truststore_location": str(node.certificates.authority),
        "ssl_keystore_location": str(node.certificates.client),
    }
    assert "it accepts the client as User:CN=client" in status.successes(node.tls, **certificate)
