"""Tests that clients that don't complete a TLS handshake are disconnected without affecting others."""

import asyncio
import socket
import ssl
import time
from collections.abc import Callable, Coroutine
from contextlib import suppress
from functools import partial
from typing import Any

import pytest
from cryptography import x509

from ottla.net.tls.contexts import client_context, server_context
from ottla.net.tls.issuing import Authority
from ottla.net.tls.settings import TlsSettings
from ottla.server.core.quotas.rate import Windows
from ottla.server.network.admission import Admission
from ottla.server.network.authentication_memory import AuthenticationMemory
from ottla.server.network.connection_limits import ConnectionLimits
from ottla.server.network.connection_rates import ConnectionRates
from ottla.server.network.socket_limit import SocketLimit
from ottla.server.network.tls_listener import TlsListener
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.tasks import Tasks
from ottla.sim.world import SimWorld
from tests.support.odd_certificates import Holder, common_name

NOW_MS = int(time.time() * 1000)
LONG_AGO_MS = 631_152_000_000
OURS, FOREIGN = Authority.create(NOW_MS), Authority.create(NOW_MS)
TRUST = TlsSettings(truststore_certificates=OURS.certificate.decode())
SUBJECT = x509.load_pem_x509_certificate(OURS.certificate).subject.public_bytes()
NAMESAKE = Holder(common_name(b"ana"), Holder(SUBJECT, is_authority=True))
AN_OPEN_REQUEST = b"\0\0\0\x0a\0\x12\0\0\0\0\0\x07\xff\xff"
HALF_A_HANDSHAKE = bytes.fromhex("16030100c2010000be0303")
PATIENT_S = 600
Port = int


class Greeter(asyncio.Protocol):
    """Sends a byte to each client whose handshake is complete."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        transport.write(b"!")
        transport.close()


def with_key(settings: TlsSettings, pem: bytes) -> TlsSettings:
    key, end, certificate = pem.decode().partition("-----END PRIVATE KEY-----\n")
    return settings._replace(keystore_key=key + end, keystore_certificate_chain=certificate)


def listening(
    story: Callable[[Port], Coroutine[Any, Any, None]],
    per_address_max: int = 100,
    handshake_s: float = PATIENT_S,
) -> list[str]:
    """Run `story` with the port of a listener that requires certificates. Return why handshakes failed."""
    failures: list[str] = []
    server = with_key(TRUST._replace(client_auth="required"), OURS.issue("node", ["127.0.0.1"], NOW_MS))
    limits = ConnectionLimits()
    limits.configure(100, per_address_max, {})
    rates = ConnectionRates(Windows(11, 1_000))

    async def run() -> None:
        problems: list[BaseException] = []
        tasks = Tasks(problems.append)
        context = server_context(server)
        listener = TlsListener(
            Greeter,
            lambda: context,
            log_failure=lambda host, reason: failures.append(reason),
            tasks=tasks,
            sockets=SocketLimit(100, Clock()),
            memory=AuthenticationMemory(Clock()),
            handshake_s=handshake_s,
            admission=Admission(limits, rates, Clock()),
        )
        port = listener.listen("127.0.0.1", 0, 10)
        await story(port)
        await asyncio.sleep(0)
        listener._handshake_s = PATIENT_S  # a slow machine must not fail the good client
        assert await greeting(port, with_key(TRUST, OURS.issue("ana", [], NOW_MS))) == b"!"
        listener.close()
        await tasks.cancel()
        assert not problems

    asyncio.run(run())
    return failures


async def greeting(port: Port, settings: TlsSettings) -> bytes:
    """Return what a client receives until it is disconnected."""
    try:
        reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=client_context(settings))
        received = await reader.read()
        writer.close()
    except (ssl.SSLError, ConnectionError):
        return b""
    return received


async def send(data: bytes, port: Port) -> None:
    """Send bytes without TLS, and wait until the listener disconnects."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(data)
    with suppress(ConnectionResetError):
        assert b"!" not in await reader.read()
    writer.close()


@pytest.mark.parametrize(
    "data",
    [b"GET / HTTP/1.1\r\n\r\n", b"\0\0\0\x0a\0\x12\0\0\0\0\0\x07\xff\xff", b"\x16\x03\x01" + bytes(50)],
)
def test_a_client_without_tls_is_disconnected(data: bytes) -> None:
    assert listening(partial(send, data))


def test_a_client_that_does_not_finish_its_handshake_is_disconnected() -> None:
    [reason] = listening(partial(send, HALF_A_HANDSHAKE), handshake_s=0.3)
    assert "handshake is taking longer" in reason


@pytest.mark.parametrize("data", [b"", HALF_A_HANDSHAKE])
def test_a_client_hanging_up_is_not_logged_as_a_failure(data: bytes) -> None:
    async def story(port: Port) -> None:
        _, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(data)
        writer.close()
        await asyncio.sleep(0.05)

    assert listening(story) == []


@pytest.mark.parametrize(
    ("settings", "reason"),
    [
        (TRUST, "PEER_DID_NOT_RETURN_A_CERTIFICATE"),
        (with_key(TRUST, FOREIGN.issue("ana", [], NOW_MS)), "unable to get local issuer certificate"),
        (with_key(TRUST, OURS.issue("ana", [], LONG_AGO_MS)), "certificate has expired"),
        (with_key(TRUST, NAMESAKE.key_pem.encode() + NAMESAKE.certificate.encode()), "key identifier"),
    ],
    ids=["none", "from a foreign authority", "expired", "from another authority with the same subject"],
)
def test_a_client_with_an_invalid_certificate_is_disconnected(settings: TlsSettings, reason: str) -> None:
    async def story(port: Port) -> None:
        assert await greeting(port, settings) == b""

    [logged] = listening(story)
    assert reason in logged


def test_unfinished_handshakes_count_towards_the_per_address_limit() -> None:
    async def story(port: Port) -> None:
        clients = [socket.create_connection(("127.0.0.1", port)) for _ in range(2)]
        await asyncio.sleep(0.05)
        async with asyncio.timeout(5):
            await send(HALF_A_HANDSHAKE, port)
        for client in clients:
            client.close()
        await asyncio.sleep(0.05)

    listening(story, per_address_max=2)


def test_handshakes_are_delayed_if_clients_open_too_many_connections() -> None:
    world, rates = SimWorld(1), ConnectionRates(Windows(11, 1_000))
    rates.max_per_second = 2
    admission = Admission(ConnectionLimits(), rates, Clock(world.loop.time, world.wall_s))

    async def story() -> None:
        for _ in range(21):  # 20 are allowed in 10 s
            async with admission.handshake("10.0.0.1") as is_admitted:
                assert is_admitted
        assert world.loop.time() == 0.5

    world.run(story())
