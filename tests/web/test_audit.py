"""Tests that every service logs who made each change over HTTP."""

import asyncio
import json
import logging
import re
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from contextlib import AbstractAsyncContextManager, asynccontextmanager, closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest

from ottla.connect.herder.herder import Herder
from ottla.connect.hosts.host import InlineHost
from ottla.connect.rest.server import serve_rest_api
from ottla.console.config import ConsoleConfig
from ottla.console.service import running_console
from ottla.registry.config import RegistryConfig
from ottla.registry.service import running_registry
from ottla.testing import Kafka, broker
from ottla.web import server
from ottla.web.local_authenticators import CertificateAuthenticator
from ottla.web.routes import Route, find_route
from ottla.web.setup import http_service
from ottla.web.users import Credentials
from tests.connect.tasks.running import worker_config
from tests.support.guarded import guarded_broker
from tests.support.identity_provider import IdentityProvider, allowing
from tests.support.oracle.ports import free_ports
from tests.web.serving import service_at

pytestmark = pytest.mark.integration

Guarded = tuple[Kafka, dict[str, str]]
Lines = Callable[[], list[dict[str, Any]]]
Start = Callable[[dict[str, str], Path], AbstractAsyncContextManager[str]]
ROOT = Credentials("root", "secret")
LISTENER = {"listeners": "http://127.0.0.1:0"}
NO_CHANGES = {
    "PUT /connector-plugins/{plugin}/config/validate",
    "POST /ottla/check-permission",
    "POST /",
    "POST /associations",
    "DELETE /associations/resources/{id}",
    "POST /subjects/{subject}",
    "POST /compatibility/subjects/{subject}/versions",
    "POST /compatibility/subjects/{subject}/versions/{version}",
    "POST /login",
    "POST /logout",
    "POST /preferences",
    "POST /search",
    "POST /search/export",
    "POST /topics/{topic}/messages",
    "POST /topics/{topic}/messages/{partition}/{offset}/download",
    "POST /topics/{topic}/export",
    "POST /dead-letters/{topic}",
}
"""All other routes count as changes, unless their method is GET."""


@pytest.fixture(scope="module")
def guarded() -> Iterator[Guarded]:
    with guarded_broker() as running:
        yield running


@pytest.fixture
def lines(caplog: pytest.LogCaptureFixture) -> Lines:
    return lambda: [json.loads(text) for name, _, text in caplog.record_tuples if name == "ottla.audit"]


def prefixed(keys: Mapping[str, str], prefix: str) -> dict[str, str]:
    return {prefix + key.removeprefix("kafka."): text for key, text in keys.items()} | LISTENER


@asynccontextmanager
async def connect(keys: dict[str, str], folder: Path) -> AsyncIterator[str]:
    config = worker_config(keys=prefixed(keys, "") | {"offset.storage.file.filename": f"{folder}/offsets"})
    herder = Herder(config, InlineHost(config))
    async with serve_rest_api(herder) as url, herder.running(url):
        yield url


def registry(keys: dict[str, str], _: Path) -> AbstractAsyncContextManager[str]:
    return running_registry(RegistryConfig.of(prefixed(keys, "kafkastore.")))


def console(keys: dict[str, str], _: Path) -> AbstractAsyncContextManager[str]:
    return running_console(ConsoleConfig.of(keys | LISTENER))


@contextmanager
def running(kafka: Kafka, service: AbstractAsyncContextManager[str]) -> Iterator[str]:
    started = Future[str]()

    async def serve() -> None:
        async with service as url:
            started.set_result(url)
            await asyncio.Event().wait()

    with kafka.running(serve()):
        yield started.result(60)


def status_of(url: str, method: str, path: str, body: object = None, login: Credentials = ROOT) -> int:
    with closing(HTTPConnection(urlsplit(url).netloc, timeout=60)) as connection:
        connection.request(method, path, json.dumps(body), {"Authorization": login.authorization or ""})
        return connection.getresponse().status


def routes_of(url: str) -> list[Route]:
    """Return all routes of a running service, by watching it route one request."""
    seen: list[Route] = []

    def watch(routes: Sequence[Route], method: str, path: str) -> object:
        seen.extend(routes)
        return find_route(routes, method, path)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(server, "find_route", watch)
        status_of(url, "GET", "/")
    return seen


@pytest.mark.parametrize("start", [connect, registry, console])
def test_only_mutating_routes_log_an_audit_line(
    start: Start, guarded: Guarded, tmp_path: Path, lines: Lines
) -> None:
    expected = []
    with running(guarded[0], start(guarded[1], tmp_path)) as url:
        for route in routes_of(url):
            if route.method == "GET":
                continue
            path = re.sub(r"\{\w+\}", "7", route.path)
            status = status_of(url, route.method, f"{path}?key=private", {"key": "private"})
            if f"{route.method} {route.path}" not in NO_CHANGES:
                author = {"user": "root", "address": "127.0.0.1"}
                expected.append({**author, "action": route.method, "resource": path, "status": status})
    assert expected
    assert lines() == expected


def test_the_audit_log_records_who_created_and_deleted_a_connector(
    guarded: Guarded, tmp_path: Path, lines: Lines
) -> None:
    config = {"connector.class": "MllpSource", "topic": "patients"}
    body = {"name": " copy ", "config": config, "initial_state": "STOPPED"}
    with running(guarded[0], connect(guarded[1], tmp_path)) as url:
        status_of(url, "POST", "/connectors", body, Credentials("ana", "secret"))
        status_of(url, "POST", "/connectors", body, Credentials("eve", "guessed"))
        status_of(url, "POST", "/connectors", body)
        status_of(url, "DELETE", "/connectors/%63opy/")
    assert [(line["user"], line["action"], line["resource"], line["status"]) for line in lines()] == [
        ("ana", "POST", "/connectors/copy", 403),
        ("root", "POST", "/connectors/copy", 201),
        ("root", "DELETE", "/connectors/copy", 204),
    ]


def test_changes_are_audited_at_every_log_level(guarded: Guarded, tmp_path: Path, lines: Lines) -> None:
    with running(guarded[0], connect(guarded[1], tmp_path)) as url:
        status_of(url, "PUT", "/admin/loggers/ottla.audit", {"level": "OFF"})
    logging.getLogger("ottla.audit").setLevel(logging.NOTSET)
    assert [line["status"] for line in lines()] == [200]


def test_a_cancelled_change_is_logged_without_a_status(lines: Lines) -> None:
    with service_at(timeout_s=0.5) as url:
        status_of(url, "PUT", "/hang")
    assert [line["status"] for line in lines()] == [None]


def test_an_unverified_user_name_is_logged_as_anonymous(lines: Lines) -> None:
    with service_at() as url:
        status_of(url, "POST", "/echo")
    assert [line["user"] for line in lines()] == ["ANONYMOUS"]


def test_the_certificate_subject_overrides_any_supplied_user_name() -> None:
    user = asyncio.run(CertificateAuthenticator().verify(Credentials("root", "any", subject="CN=ana")))
    assert user.name == "CN=ana"


def test_a_token_maps_to_the_same_user_as_on_the_brokers(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, lines: Lines
) -> None:
    monkeypatch.setenv("KAFKA_OPTS", allowing(tmp_path / "keys"))
    provider, (plain, controller, sasl) = IdentityProvider(), free_ports(3)
    claim = {"sasl.oauthbearer.sub.claim.name": "email"}
    listeners = f"PLAINTEXT://127.0.0.1:{plain},CONTROLLER://127.0.0.1:{controller},LOGIN://127.0.0.1:{sasl}"
    settings = provider.properties(tmp_path / "keys") | claim
    config: dict[str, Any] = {
        **{key.replace(".", "_"): text for key, text in settings.items()},
        "listeners": listeners,
        "advertised_listeners": listeners,
        "controller_quorum_bootstrap_servers": f"127.0.0.1:{controller}",
        "listener_security_protocol_map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
        "sasl_enabled_mechanisms": "OAUTHBEARER",
    }
    login = {
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "PLAIN",
        "sasl.jaas.config": 'PlainLoginModule required username="a" password="b";',
    }
    service = http_service(worker_config(f"127.0.0.1:{sasl}", login | claim))
    with broker(**config), service_at(authenticator=service.authenticator) as url:
        status_of(url, "POST", "/echo", login=Credentials(token=provider.new_token(email="ana@ward.example")))
    assert [line["user"] for line in lines()] == ["ana@ward.example"]
