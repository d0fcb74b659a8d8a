"""Tests for fetching access tokens from an identity provider."""

import threading
import time
from base64 import b64encode
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from ottla.net.access_token_source import AccessTokenSource
from ottla.net.provider_endpoint import ProviderEndpoint
from tests.support.identity_provider import IdentityProvider

PROVIDER = IdentityProvider()


class TokenEndpoint(BaseHTTPRequestHandler):
    """Responds with a new token, and keeps the requests."""

    requests: list[tuple[str, str]]
    lifetime_s: int
    status: int

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        self.requests.append((self.headers["Authorization"], body))
        self.send_response(self.status)
        self.end_headers()
        token = PROVIDER.new_token(exp=int(time.time()) + self.lifetime_s, jti=str(len(self.requests)))
        self.wfile.write(f'{{"access_token": "{token}"}}'.encode())

    def log_message(self, format: str, *arguments: object) -> None:  # noqa: A002  as it is defined
        """Print nothing."""


@pytest.fixture
def endpoint() -> Iterator[tuple[str, type[TokenEndpoint]]]:
    """The URL of a token endpoint, and its requests."""
    handler = type("Endpoint", (TokenEndpoint,), {"requests": [], "lifetime_s": 600, "status": 200})
    with HTTPServer(("127.0.0.1", 0), handler) as server:
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        yield f"http://127.0.0.1:{server.server_port}/token", handler
        server.shutdown()
        thread.join()


def test_the_token_request_includes_the_client_id_secret_and_scope(
    endpoint: tuple[str, type[TokenEndpoint]],
) -> None:
    url, handler = endpoint
    assert AccessTokenSource(ProviderEndpoint(url), "orders", "secret", "kafka write")().count(".") == 2
    credentials = b64encode(b"orders:secret").decode()
    assert handler.requests == [(f"Basic {credentials}", "grant_type=client_credentials&scope=kafka+write")]


def test_a_token_is_reused_until_it_is_about_to_expire(endpoint: tuple[str, type[TokenEndpoint]]) -> None:
    url, handler = endpoint
    source = AccessTokenSource(ProviderEndpoint(url), "orders", "secret", None)
    assert source() == source()
    handler.lifetime_s = 0
    expired = AccessTokenSource(ProviderEndpoint(url), "orders", "secret", None)
    assert expired() != expired()


def test_a_token_outlives_a_failed_refresh_until_it_expires(
    endpoint: tuple[str, type[TokenEndpoint]], monkeypatch
) -> None:
    url, handler = endpoint
    source = AccessTokenSource(ProviderEndpoint(url), "orders", "secret", None)
    start_s = time.time()
    token = source()
    handler.status = 503

    monkeypatch.setattr(time, "time", lambda: start_s + 500)
    assert [source(), source(), len(handler.requests)] == [token, token, 2]
    monkeypatch.setattr(time, "time", lambda: start_s + 610)
    with pytest.raises(OSError, match="503"):
        source()


def test_a_rejection_by_the_provider_raises_an_error(endpoint: tuple[str, type[TokenEndpoint]]) -> None:
    url, handler = endpoint
    handler.status = 401
    with pytest.raises(OSError, match="401"):
        AccessTokenSource(ProviderEndpoint(url), "orders", "wrong", None)()


def test_redirects_are_not_followed(endpoint: tuple[str, type[TokenEndpoint]]) -> None:
    url, handler = endpoint
    handler.status = 302
    with pytest.raises(OSError, match="302"):
        AccessTokenSource(ProviderEndpoint(url), "orders", "secret", None)()


def test_the_token_can_be_read_from_a_file(tmp_path: Path) -> None:
    file = tmp_path / "token"
    file.write_text(PROVIDER.new_token() + "\n")
    assert AccessTokenSource(ProviderEndpoint(file.as_uri()), "", "", None)() == file.read_text().strip()
