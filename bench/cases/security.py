"""Encryption, logins and permissions."""

import asyncio
import time
from collections.abc import Callable
from contextlib import closing
from functools import cache, partial
from pathlib import Path
from tempfile import mkdtemp
from typing import NamedTuple

from tests.support.certificates import create_certificates
from tests.support.oracle.ports import free_ports

from bench.cases.case import Case
from bench.cases.clients import BYTES, consume, produce, text, timed
from bench.contenders import Contender
from bench.figures import CPU_PER_LOGIN, LOGINS, Figures
from bench.frames import fetch_frame, produce_frame
from bench.load import load
from bench.nodes import Nodes
from ottla.client.connecting.security import security_of
from ottla.client.core.admin.acls import create_acls
from ottla.client.core.admin.scram import alter_credentials, salted_credential
from ottla.client.core.settings import ClientSettings
from ottla.host.entropy import SystemEntropy
from ottla.net.channel import Channel
from ottla.protocol.acls import ALL_OPERATIONS, Acl, PatternType, PermissionType
from ottla.protocol.authorization import ResourceType

_LOGINS = 2_000
_AT_ONCE = 16
_ACLS = 1_000
_RECORD_BYTES = 1_000


class _Listener(NamedTuple):
    """A second listener, which requires TLS and SCRAM."""

    port: int
    certificate: Path
    authority: Path

    @property
    def settings(self) -> dict[str, str]:
        """The configuration of a node that has it, and checks permissions."""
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
    def client_settings(self) -> ClientSettings:
        return ClientSettings(
            security_protocol="SASL_SSL",
            ssl_truststore_location=str(self.authority),
            sasl_mechanism="SCRAM-SHA-256",
            sasl_username="bench",
            sasl_password="secret",
        )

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
    """Return a running node with a user."""
    nodes = contender.shared(settings=_listener(contender).settings)
    credential = salted_credential("SCRAM-SHA-256", "secret", b"0123456789abcdef", 4_096)
    with closing(nodes.client()) as client:
        call = alter_credentials("bench", [credential], [])
        call.read(client.ask(call.request))
    return nodes


def _log_in(contender: Contender) -> Figures:
    """Open connections, each with a new TLS session and a login."""
    nodes = _secured(contender)
    listener = _listener(contender)
    count = int(_LOGINS * contender.scale)
    security = security_of(listener.client_settings, SystemEntropy())

    async def log_in(times: int) -> None:
        for _ in range(times):
            channel = Channel("127.0.0.1", listener.port, "bench", security=security)
            await channel.open()
            channel.abort()

    async def log_in_at_once() -> None:
        await asyncio.gather(*[log_in(count // _AT_ONCE) for _ in range(_AT_ONCE)])

    before = nodes.cpu_s
    began = time.perf_counter()
    asyncio.run(log_in_at_once())
    took_s = time.perf_counter() - began
    return {CPU_PER_LOGIN: (nodes.cpu_s - before) / count * 1e3, LOGINS: count / took_s}


def _produce(contender: Contender) -> Figures:
    nodes = _secured(contender)
    listener = _listener(contender)
    count = int(BYTES / _RECORD_BYTES * contender.scale)
    with nodes.topic() as topic:
        address = f"127.0.0.1:{listener.port}"
        value = text(_RECORD_BYTES)
        work = partial(produce, address, topic, count, value, **listener.librdkafka)
        return timed(nodes, _RECORD_BYTES, count, work)


def _consume(contender: Contender) -> Figures:
    nodes = _secured(contender)
    listener = _listener(contender)
    count = int(BYTES / _RECORD_BYTES * contender.scale)
    with nodes.topic() as topic:
        produce(nodes.bootstrap, topic, count, text(_RECORD_BYTES))
        work = partial(consume, f"127.0.0.1:{listener.port}", topic, count, **listener.librdkafka)
        return timed(nodes, _RECORD_BYTES, count, work)


def _with_acls(contender: Contender, frame: Callable[[str], bytes]) -> Figures:
    """Send small requests for a topic with an ACL, while there are many for other topics."""
    nodes = _secured(contender)
    with nodes.topic() as topic:
        nodes.append(topic, 100)
        names = [topic, *(f"other-{number}" for number in range(_ACLS - 1))]
        acls = [
            Acl(
                ResourceType.TOPIC,
                name,
                PatternType.LITERAL,
                "User:ANONYMOUS",
                "*",
                ALL_OPERATIONS,
                PermissionType.ALLOW,
            )
            for name in names
        ]
        with closing(nodes.client()) as client:
            call = create_acls(acls)
            call.read(client.ask(call.request))
        return load(nodes, frame(topic), 8, 1, contender.scale)


CASES = [
    Case("login by TLS and SCRAM", _log_in),
    Case("librdkafka produces 1 kB over TLS", _produce),
    Case("librdkafka consumes 1 kB over TLS", _consume),
    Case(
        "produce 100 B, 8 connections, 1,000 ACLs",
        partial(_with_acls, frame=partial(produce_frame, value_bytes=100)),
    ),
    Case("fetch 100 B, 8 connections, 1,000 ACLs", partial(_with_acls, frame=fetch_frame)),
]
