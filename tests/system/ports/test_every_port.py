"""Tests that on every kind of port, a hostile client harms only itself and the limits don't cut off honest
clients."""

import os
import re
import signal
import ssl
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import cache, partial
from typing import Any

import pytest

from ottla.host.system_calls import raise_open_files_limit
from tests.support.http_calls import trusting
from tests.support.paths import ROOT
from tests.support.waiting import wait_until
from tests.system.ports.clients import Clients
from tests.system.ports.deployment import Deployment, Endpoint
from tests.system.ports.kinds import DEVICES, KINDS, OTHER_MODULES
from tests.system.ports.protocols import PROBE

_TLS_PORTS = [f"{name}+tls" for name, kind in KINDS.items() if kind.supports_tls]
_PORTS = [*KINDS, *_TLS_PORTS]
_UPLOAD_PORTS = [port for port in _PORTS if KINDS[port.removesuffix("+tls")].protocol is not PROBE]
_MLLP = "mllp_for_devices+tls"
_TOO_MANY = DEVICES + 60
_PEAK_MIB_MAX = 640
"""Enough for 256 MiB of bodies, the buffers of TLS, and the process itself."""
Starter = Callable[[str, bool], Endpoint]
Attack = list[Callable[[], object]]
"""What each hostile client does."""


def _rows(ports: list[str], *values: object, short: str = "") -> list[Any]:
    """Return the parameters of a test for each port. All but the port `short` are slow."""
    return [pytest.param(port, *values, marks=() if port == short else pytest.mark.slow) for port in ports]


@pytest.fixture(scope="module")
def deployment(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployment]:
    raise_open_files_limit()
    with ExitStack() as stack:
        deployment = Deployment(tmp_path_factory.mktemp("ports"), stack)
        yield deployment
        assert deployment.logs().count("Traceback") == 0


@pytest.fixture(scope="module")
def start_once(deployment: Deployment) -> Starter:
    return cache(lambda name, has_tls: KINDS[name].start(deployment, has_tls))


@pytest.fixture
def clients(request: pytest.FixtureRequest, deployment: Deployment, start_once: Starter) -> Iterator[Clients]:
    name = request.param.removesuffix("+tls")
    has_tls = request.param in _TLS_PORTS
    tls = trusting(deployment.own.authority, deployment.own.client) if has_tls else None
    with ExitStack() as stack:
        clients = Clients(KINDS[name], start_once(name, has_tls), tls, stack)
        wait_until(clients.served_connection, details=lambda: deployment.logs()[-3_000:]).close()
        yield clients


def silent_connections(clients: Clients) -> Attack:
    return [clients.connect] * 3_000


def other_protocol(clients: Clients) -> Attack:
    greeting = b"GET / HTTP/1.1\r\n\r\n" if clients.tls else b"\x16\x03\x01\0\0"
    return [partial(clients.send_and_leave, greeting)] * 3_000


def slow_headers(clients: Clients) -> Attack:
    return [partial(clients.send_and_stall, clients.kind.protocol.request(0)[:3])] * _TOO_MANY


def large_headers(clients: Clients) -> Attack:
    return [partial(clients.send_and_stall, clients.kind.protocol.long_head)] * _TOO_MANY


def slow_bodies(clients: Clients) -> Attack:
    return [partial(clients.send_and_stall, clients.kind.protocol.request(2)[:-4])] * _TOO_MANY


def large_bodies(clients: Clients) -> Attack:
    request = clients.kind.protocol.request(clients.kind.protocol.padding_max)
    return [partial(clients.send_and_stall, request[:-4])] * min(800, 700 * 2**20 // len(request))


@pytest.mark.parametrize(
    ("clients", "attack"),
    [
        *_rows(_PORTS, silent_connections, short=_MLLP),
        *_rows(_PORTS, other_protocol),
        *_rows(_PORTS, slow_headers),
        *_rows(_PORTS, large_headers),
        *_rows(_PORTS, slow_bodies, short="fhir"),
        *_rows(_PORTS, large_bodies, short="fhir"),
    ],
    indirect=["clients"],
)
def test_an_attack_neither_locks_out_an_honest_client_nor_exhausts_memory(
    clients: Clients, attack: Callable[[Clients], Attack]
) -> None:
    for number, step in enumerate(attack(clients)):
        step()
        if number % min(40, clients.kind.clients_max) == 0:  # before the port's backlog overflows
            assert clients.served_connection(), f"after {number} hostile clients"
    assert clients.served_connection()
    assert clients.peak_mib() < _PEAK_MIB_MAX


@pytest.mark.parametrize("clients", _rows(_TLS_PORTS, short=_MLLP), indirect=True)
@pytest.mark.parametrize("version", ["TLSv1_2", "TLSv1_3", "TLSv1_2 without tickets"])
def test_a_certificate_from_a_withdrawn_ca_cannot_resume_its_session(
    deployment: Deployment, clients: Clients, version: str
) -> None:
    context = trusting(deployment.own.authority, deployment.partner.client)
    context.maximum_version = ssl.TLSVersion[version.split()[0]]
    if version.endswith("without tickets"):
        context.options |= ssl.OP_NO_TICKET
    partners = Clients(clients.kind, clients.endpoint, context, clients.stack)
    connection = partners.served_connection()
    assert isinstance(connection, ssl.SSLSocket)

    deployment.trust(deployment.own.authority)
    clients.stack.callback(deployment.trust, deployment.own.authority, deployment.partner.authority)

    assert not partners.served_connection(connection.session)
    assert not partners.served_connection()
    assert clients.served_connection()


@pytest.mark.alone  # a port allows 10 s for a handshake, and this process makes them all
@pytest.mark.parametrize("clients", _rows(_PORTS, short=_MLLP), indirect=True)
def test_devices_that_reconnect_simultaneously_are_all_served(
    deployment: Deployment, clients: Clients
) -> None:
    if clients.tls:  # a node has less room for clients without any permission
        clients.tls = trusting(deployment.own.authority, deployment.own.server)
    count = clients.kind.clients_max
    request = clients.kind.protocol.request(0)
    connections = [clients.connect() for _ in range(count)]
    devices = [clients.secure(connection) for connection in connections]
    os.kill(clients.endpoint.pid, signal.SIGSTOP)  # so that it reads all requests at once
    try:
        for device in devices:
            device.sendall(request)
    finally:
        os.kill(clients.endpoint.pid, signal.SIGCONT)
    assert sum(map(clients.has_success, devices)) == count


@pytest.mark.parametrize("clients", _rows(_UPLOAD_PORTS, short="fhir"), indirect=True)
def test_a_large_slow_upload_outlasts_stalled_clients(clients: Clients) -> None:
    request = clients.kind.protocol.request(clients.kind.protocol.padding_max)
    piece_bytes = len(request) // 40 + 1
    upload = clients.secure(clients.connect())
    for start in range(0, len(request), piece_bytes):
        clients.send_and_stall(request[:-4])
        upload.sendall(request[start : start + piece_bytes])
    assert clients.has_success(upload)


def test_every_listening_module_is_covered_by_a_port_kind() -> None:
    package = ROOT / "src/ottla"
    listens = re.compile(r"\.(start|create)_(unix_)?server\b|[ .(]serve_(http|rest_api)\(|await bind\(")
    found = {
        str(path.relative_to(package)) for path in package.rglob("*.py") if listens.search(path.read_text())
    }
    assert found == {kind.module for kind in KINDS.values()} | OTHER_MODULES.keys()
