"""A configuration with encryption and authentication that works for both Ottla and Apache Kafka."""

import json
import subprocess
import sys
import time
from base64 import urlsafe_b64encode
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from tests.support.certificates import Certificates, create_certificates
from tests.support.identity_provider import IdentityProvider, allowing
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.oracle.apache_kafka import CLUSTER_ID, ApacheKafka
from tests.support.oracle.ports import free_ports

SCRAM = ("SCRAM-SHA-256", "SCRAM-SHA-512")
_MODULES = "org.apache.kafka.common.security"


class Secured(NamedTuple):
    """A node with a listener for logins and one for certificates. Both are encrypted."""

    sasl: str
    tls: str
    certificates: Certificates
    new_token: Callable[[], str]
    """Returns an access token for `ana`."""

    @property
    def trust(self) -> dict[str, Any]:
        return {"ssl_truststore_location": str(self.certificates.authority)}


@contextmanager
def secured_node(directory: Path, implementation: str) -> Iterator[Secured]:
    """Start a node. The user `ana` has the password `secret`."""
    files = create_certificates(directory)
    ports = dict(zip(("PLAINTEXT", "CONTROLLER", "SASL_SSL", "SSL"), free_ports(4), strict=True))
    given = _properties(files, ports)
    provider = IdentityProvider()
    if implementation == "ottla":
        given |= provider.properties(directory / "keys.json")
    # Without more settings, Apache Kafka accepts unsigned tokens. Ottla never does.
    new_token = provider.new_token if implementation == "ottla" else unsigned_token
    scram = [argument for name in SCRAM for argument in ("--add-scram", f"{name}=[name=ana,password=secret]")]
    apache = ApacheKafka(directory / "node", overrides=given, format_arguments=scram)
    node: ApacheKafka | OttlaNode = apache
    if implementation == "apache":
        apache.format()
    else:
        node = OttlaNode(directory, apache.configure())
        node.environment["KAFKA_OPTS"] = allowing(directory / "keys.json")
        _format(node, scram)
    try:
        node.start()
        yield Secured(f"127.0.0.1:{ports['SASL_SSL']}", f"127.0.0.1:{ports['SSL']}", files, new_token)
    finally:
        node.kill()


def _format(node: OttlaNode, arguments: list[str]) -> None:
    command = [sys.executable, "-m", "ottla", "storage", "format", "--config", str(node.properties)]
    subprocess.run([*command, "--standalone", "--cluster-id", CLUSTER_ID, *arguments], check=True)


def _properties(files: Certificates, ports: Mapping[str, int]) -> dict[str, str]:
    addresses = ",".join(f"{name}://127.0.0.1:{port}" for name, port in ports.items())
    return {
        "listeners": addresses,
        "advertised.listeners": addresses,
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{ports['CONTROLLER']}",
        "listener.security.protocol.map": (
            "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,SSL:SSL"
        ),
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": str(files.server),
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": str(files.authority),
        "listener.name.ssl.ssl.client.auth": "required",
        "sasl.enabled.mechanisms": ",".join(("PLAIN", *SCRAM, "OAUTHBEARER")),
        "delegation.token.secret.key": "key",
        "listener.name.sasl_ssl.plain.sasl.jaas.config": (
            f'{_MODULES}.plain.PlainLoginModule required user_ana="secret";'
        ),
        "listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config": (
            f"{_MODULES}.scram.ScramLoginModule required;"
        ),
        "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config": (
            f"{_MODULES}.scram.ScramLoginModule required;"
        ),
        "listener.name.sasl_ssl.oauthbearer.sasl.jaas.config": (
            f"{_MODULES}.oauthbearer.OAuthBearerLoginModule required;"
        ),
    }


def unsigned_token() -> str:
    """Return an unsigned token for `ana`."""

    def encoded(content: dict[str, Any]) -> str:
        return urlsafe_b64encode(json.dumps(content).encode()).rstrip(b"=").decode()

    now = int(time.time())
    return f"{encoded({'alg': 'none'})}.{encoded({'sub': 'ana', 'iat': now, 'exp': now + 600})}."
