"""Tests for which identity provider URLs are allowed and which certificates are trusted for them."""

import asyncio
import threading
import time
from collections.abc import Iterator
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path

import pytest

from ottla.client.configuring.security_properties import sasl_arguments
from ottla.config.config_exception import ConfigException
from ottla.net.tls.contexts import server_context
from ottla.net.tls.settings import TlsSettings
from ottla.server.node.security.certificate_files import AUTHORITY, create_certificate
from tests.server.requests.node_with_logins import node_with_logins
from tests.support.identity_provider import IdentityProvider, allowing

MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required"


class Files(SimpleHTTPRequestHandler):
    """Responds with a file, also to POST."""

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.do_GET()


@pytest.fixture
def provider_url(tmp_path: Path) -> Iterator[str]:
    """The URL of a server for the files in `tmp_path`, whose certificate is from a private authority."""
    keys = create_certificate(str(tmp_path), "provider", ["127.0.0.1"], int(time.time() * 1000))
    with HTTPServer(("127.0.0.1", 0), partial(Files, directory=str(tmp_path))) as server:
        server.socket = server_context(TlsSettings(keys)).wrap_socket(server.socket, server_side=True)
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        yield f"https://127.0.0.1:{server.server_port}"
        server.shutdown()
        thread.join()


def token(url: str, options: str = "") -> object:
    given = {"sasl.oauthbearer.token.endpoint.url": url, "sasl.jaas.config": f"{MODULE} {options};"}
    return sasl_arguments(given | {"sasl.mechanism": "OAUTHBEARER"})["sasl_oauth_token"]()


def start_node(keys: Path, url: str, options: str = "") -> None:
    settings = IdentityProvider().properties(keys) | {
        "sasl.enabled.mechanisms": "OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url": url,
        "listener.name.users.oauthbearer.sasl.jaas.config": f"{MODULE} {options};",
    }

    async def run() -> None:
        async with node_with_logins(settings):
            pass

    asyncio.run(run())


def trusting(directory: Path) -> str:
    return f'ssl.truststore.type="PEM" ssl.truststore.location="{directory / AUTHORITY}"'


def test_a_node_fetches_keys_with_the_trust_store_from_its_login_module(
    provider_url: str, tmp_path: Path
) -> None:
    start_node(tmp_path / "keys.json", f"{provider_url}/keys.json", trusting(tmp_path))


def test_a_client_fetches_tokens_with_the_trust_store_from_its_login_module(
    provider_url: str, tmp_path: Path
) -> None:
    (tmp_path / "token").write_text('{"access_token": "a.b.c"}')
    assert token(f"{provider_url}/token", trusting(tmp_path)) == "a.b.c"


def test_a_private_ca_is_not_trusted_by_default(provider_url: str) -> None:
    with pytest.raises(OSError, match="CERTIFICATE_VERIFY_FAILED"):
        token(f"{provider_url}/token")


@pytest.mark.parametrize("url", ["file:///etc/passwd", " FILE:/etc/passwd"])
def test_a_token_file_is_not_read_without_a_url_allowlist(url: str) -> None:
    with pytest.raises(ConfigException, match=r"allowed\.urls"):
        token(url)


def test_an_allowlisted_token_file_is_read(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = tmp_path / "token"
    file.write_text("a.b.c")
    monkeypatch.setenv("KAFKA_OPTS", f"-Xmx1g {allowing(file)},https://login.example")
    assert token(file.as_uri()) == "a.b.c"


def test_urls_outside_the_allowlist_are_rejected(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KAFKA_OPTS", allowing(tmp_path / "token"))
    with pytest.raises(ConfigException, match=r"allowed\.urls"):
        token("https://127.0.0.1:1/token")


def test_a_node_does_not_start_if_its_key_file_is_not_allowlisted(tmp_path: Path) -> None:
    with pytest.raises(ConfigException, match=r"allowed\.urls"):
        start_node(tmp_path / "keys.json", (tmp_path / "keys.json").as_uri())
