"""Tests that clients with unusual certificates from a trusted CA are served, with the same principal as in
Java."""

import asyncio
import json
import ssl
import subprocess
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from random import Random

import pytest

from ottla.net.channel import Channel
from ottla.net.connection_security import Security
from ottla.net.tls.contexts import client_context
from ottla.net.tls.distinguished_name import subject_of
from ottla.net.tls.settings import TlsSettings
from ottla.server.runtime.limited_log import shortened
from tests.server.requests.node_in_process import a_node
from tests.support.odd_certificates import (
    BMP,
    IA5,
    NUMERIC,
    PRINTABLE,
    STRING_TYPES,
    T61,
    UNIVERSAL,
    UTF8,
    Holder,
    common_name,
    random_name,
)
from tests.support.oracle.apache_kafka import java
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT

AUTHORITY = Holder(common_name(b"authority"), is_authority=True)


def _generated(count: int, types: Sequence[int] = STRING_TYPES) -> list[Holder]:
    random = Random(1)
    return [
        Holder(random_name(random, types), AUTHORITY, has_null_parameter=n % 2 == 0) for n in range(count)
    ]


def _context(client: Holder) -> ssl.SSLContext:
    return client_context(
        TlsSettings(
            keystore_key=client.key_pem,
            keystore_certificate_chain=client.certificate,
            truststore_certificates=AUTHORITY.certificate,
            endpoint_identification_algorithm="",
        )
    )


def _principals(clients: Sequence[Holder], directory: Path) -> list[str]:
    """Let each client send a request to a node. Return the principals in its audit log."""
    (port, controller_port, tls_port), own = free_ports(3), Holder(common_name(b"node"), AUTHORITY)
    settings = {
        "listeners": f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port},"
        f"SSL://127.0.0.1:{tls_port}",
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{controller_port}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL",
        "ssl.keystore.key": own.key_pem,
        "ssl.keystore.certificate.chain": own.certificate,
        "ssl.truststore.certificates": AUTHORITY.certificate,
        "ssl.client.auth": "required",
        "ottla.audit.log.file": str(directory / "audit.log"),
    }

    async def run() -> None:
        async with a_node(**settings):
            for client in clients:
                channel = Channel("127.0.0.1", tls_port, "odd", security=Security(partial(_context, client)))
                await channel.open()
                channel.abort()

    asyncio.run(run())
    return [json.loads(line)["principal"] for line in (directory / "audit.log").read_bytes().splitlines()]


def test_certificates_that_violate_their_encoding_rules_are_accepted(tmp_path: Path) -> None:
    clients = [
        Holder(common_name(b"lab_feed", PRINTABLE), AUTHORITY),
        Holder(common_name(b"Jos\xe9", T61), AUTHORITY),
        Holder(common_name(b"ana"), AUTHORITY, has_null_parameter=True),
    ]
    assert _principals(clients, tmp_path) == ["User:CN=lab_feed", "User:CN=José", "User:CN=ana"]


@pytest.mark.parametrize(
    ("string_type", "encoding"),
    [(UTF8, "utf-8"), (PRINTABLE, "latin-1"), (T61, "latin-1"), (IA5, "latin-1"), (BMP, "utf-16-be")],
)
def test_each_string_type_is_decoded_with_its_own_encoding(string_type: int, encoding: str) -> None:
    assert subject_of(Holder(common_name("José".encode(encoding), string_type)).der) == "CN=José"


@pytest.mark.integration
@pytest.mark.parametrize("count", [20, pytest.param(300, marks=pytest.mark.slow)])
def test_generated_certificates_authenticate_as_their_subjects(count: int, tmp_path: Path) -> None:
    clients = _generated(count)
    assert _principals(clients, tmp_path) == [shortened(f"User:{subject_of(each.der)}") for each in clients]


def _subjects_in_java(holders: Sequence[Holder]) -> list[str]:
    command = java(str(ROOT / "tests/support/java/Subjects.java"), flags=("-Xmx64m",))
    lines = "".join(f"{holder.der.hex()}\n" for holder in holders)
    output = subprocess.run(command, input=lines, capture_output=True, text=True, check=True).stdout
    return [bytes.fromhex(line).decode() for line in output.splitlines()]


@pytest.mark.needs("kafka")
def test_generated_certificate_subjects_match_java() -> None:
    """Java 17.0.15 reads all text as UTF-8, so it can't judge the other encodings. Java 17.0.19 can."""
    is_old = _subjects_in_java([Holder(common_name(b"Jos\xe9", T61))]) == ["CN=Jos\ufffd"]
    holders = _generated(500, (UTF8, NUMERIC, UNIVERSAL) if is_old else STRING_TYPES)
    assert [subject_of(holder.der) for holder in holders] == _subjects_in_java(holders)
