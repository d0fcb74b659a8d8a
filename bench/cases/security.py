"""A producer on a listener with encryption, authentication and authorization."""

from contextlib import closing
from functools import cache, partial
from pathlib import Path
from tempfile import mkdtemp
from typing import NamedTuple

from tests.support.certificates import create_certificates
from tests.support.oracle.ports import free_ports

from bench.cases.case import case
from bench.cases.clients import BYTES, produce, text, timed
from bench.harness.contenders import Contender
from bench.harness.durability import at_both_durabilities
from bench.harness.figures import Figures
from bench.harness.nodes import Nodes
from ottla.client.core.admin.scram import alter_credentials, salted_credential

_RECORD_BYTES = 1_000


class _Listener(NamedTuple):
    """A second listener, which requires TLS and SCRAM."""

    port: int
    certificate: Path
    authority: Path

    @property
    def settings(self) -> dict[str, str]:
        """The node settings that add this listener and enable authorization."""
        return {
            "listeners": (
                "PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port},"
                f"SECURE://127.0.0.1:{self.port}"
            ),
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_SSL",
            "sasl.enabled.mechanisms": "SCRAM-SHA-256",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": str(self.certificate),
            "listener.name.secure.scram-sha-256.sasl.jaas.config": (
                "org.apache.kafka.common.security.scram.ScramLoginModule required;"
            ),
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "allow.everyone.if.no.acl.found": "true",
        }

    @property
    def librdkafka(self) -> dict[str, str]:
        return {
            "security_protocol": "SASL_SSL",
            "ssl_ca_location": str(self.authority),
            "sasl_mechanism": "SCRAM-SHA-256",
            "sasl_username": "bench",
            "sasl_password": "secret",
        }


@cache
def _listener(contender: Contender) -> _Listener:
    [port] = free_ports(1)
    files = create_certificates(Path(mkdtemp(prefix="bench-")))
    return _Listener(port, files.server, files.authority)


@cache
def _secured(contender: Contender) -> Nodes:
    """Return a running node on which the benchmark's SCRAM user exists."""
    nodes = contender.shared(settings=_listener(contender).settings)
    credential = salted_credential("SCRAM-SHA-256", "secret", b"0123456789abcdef", 4_096)
    with closing(nodes.client()) as client:
        call = alter_credentials("bench", [credential], [])
        call.read(client.ask(call.request))
    return nodes


@case("librdkafka produces 1 kB over TLS")
def encrypted(contender: Contender) -> Figures:
    nodes = _secured(contender)
    listener = _listener(contender)
    count = int(BYTES / _RECORD_BYTES * contender.scale)
    with nodes.topic() as topic:
        address = f"127.0.0.1:{listener.port}"
        value = text(_RECORD_BYTES)
        work = partial(produce, address, topic, count, value, **listener.librdkafka)
        return timed(nodes, _RECORD_BYTES, count, work)


CASES = at_both_durabilities(encrypted, _secured)
