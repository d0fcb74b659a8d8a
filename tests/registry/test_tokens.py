"""Tests for how the registry client obtains its bearer token."""

from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import pytest

from ottla.client.schemas import RegistryError, SchemaRegistry
from ottla.client.schemas.rest_client import Login
from ottla.client.schemas.tokens import configured_token
from ottla.connect.converters.registered.avro import AvroConverter
from tests.support.identity_provider import allowing

AWAY = "http://127.0.0.1:9"
OAUTH = {
    "schema.registry.url": AWAY,
    "bearer.auth.credentials.source": "OAUTHBEARER",
    "bearer.auth.issuer.endpoint.url": f"{AWAY}/token",
    "bearer.auth.client.id": "ward",
    "bearer.auth.client.secret": "tiger",
    "bearer.auth.scope": "schemas",
}


@contextmanager
def serving(handler: type[BaseHTTPRequestHandler]) -> Iterator[str]:
    """Run an HTTP server, and yield its URL."""
    with HTTPServer(("127.0.0.1", 0), handler) as server:
        Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def test_an_identity_provider_token_is_renewed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = tmp_path / "token"
    monkeypatch.setenv("KAFKA_OPTS", allowing(file))
    login = Login(token=configured_token(OAUTH | {"bearer.auth.issuer.endpoint.url": file.as_uri()}))
    for token in ("first", "second"):
        file.write_text(token)
        assert login.headers() == {"Authorization": f"Bearer {token}"}


def test_an_unavailable_identity_provider_causes_a_temporary_error_with_a_reason() -> None:
    with pytest.raises(RegistryError, match=r"did not issue a token.*refused") as raised:
        SchemaRegistry.from_properties(OAUTH).find_blocking(1)
    assert raised.value.is_temporary


@pytest.mark.parametrize(
    ("key", "text", "error"),
    [
        ("issuer.endpoint.url", "file:///etc/passwd", "cannot be accessed"),
        ("issuer.endpoint.url", "", "endpoint.url is missing"),
        ("credentials.source", "STATIC_TOKEN", "bearer.auth.token is missing"),
        ("credentials.source", "CUSTOM", "must be STATIC_TOKEN, OAUTHBEARER or SASL_OAUTHBEARER_INHERIT"),
    ],
)
def test_settings_that_cannot_produce_a_token_are_rejected(key: str, text: str, error: str) -> None:
    with pytest.raises(ValueError, match=error):
        SchemaRegistry.from_properties(OAUTH | {f"bearer.auth.{key}": text})


@pytest.mark.parametrize(("source", "token"), [("STATIC_TOKEN", "fixed"), ("OAUTHBEARER", "issued")])
def test_a_converter_sends_the_token_from_its_credentials_source(
    source: str, token: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    class Registry(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response_only(200 if self.headers["Authorization"] == f"Bearer {token}" else 401)
            self.end_headers()
            self.wfile.write(rb'{"schema": "\"int\""}')

    file = tmp_path / "token"
    file.write_text("issued")
    monkeypatch.setenv("KAFKA_OPTS", allowing(file))
    with serving(Registry) as url:
        keys = {
            "schema.registry.url": url,
            "bearer.auth.credentials.source": source,
            "bearer.auth.token": "fixed",
            "bearer.auth.issuer.endpoint.url": file.as_uri(),
        }
        _, value = AvroConverter.from_properties(OAUTH | keys).deserialize("beds", b"\0\0\0\0\1\x0e")
    assert value == 7


@pytest.mark.parametrize("token", [b"tiger", lambda: ("tiger", 60), lambda: None])
def test_a_token_that_is_not_a_string_is_rejected(token: Any) -> None:
    with pytest.raises(RegistryError, match="A token must be a string"):
        SchemaRegistry(AWAY, token=token).find_blocking(1)


def test_a_client_waits_while_the_registry_has_too_many_pending_logins(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    responses = [(429, b'{"error_code": 429}')] * 4 + [(200, rb'{"schema": "\"int\""}')]

    class Busy(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            status, body = responses.pop(0)
            self.send_response_only(status)
            self.end_headers()
            self.wfile.write(body)

    monkeypatch.setattr("ottla.client.schemas.rest_client._BUSY_PAUSE_S", 0)
    with serving(Busy) as url:
        assert SchemaRegistry(url).find_blocking(1).text == '"int"'
