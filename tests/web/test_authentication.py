"""Tests for HTTP service authentication."""

import asyncio
import ssl
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import aclosing
from pathlib import Path
from typing import Any

import pytest

from ottla.client.blocking import Admin
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.scram import alter_credentials, salted_credential
from ottla.client.core.settings import ClientSettings
from ottla.config.config_exception import ConfigException
from ottla.net.tls.settings import TlsSettings
from ottla.protocol.authorization import Operation
from ottla.web import sessions
from ottla.web.cluster_authenticator import ClusterAuthenticator
from ottla.web.http_client import HttpClient, PeerUnreachable, own_authorization
from ottla.web.local_authenticators import CertificateAuthenticator, PasswordFile
from tests.support.certificates import create_certificates
from tests.support.http_calls import call, trusting
from tests.support.logins import WithLogins, broker_with_logins
from tests.support.secured import secured_node
from tests.web.serving import service_at


@pytest.fixture
def with_file(tmp_path: Path) -> Iterator[str]:
    (tmp_path / "users").write_text("ana: secret\nben: secret\neva:\n")
    with service_at(authenticator=PasswordFile(tmp_path / "users")) as url:
        yield url


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[WithLogins]:
    with broker_with_logins(tmp_path_factory.mktemp("logins")) as found:
        yield found


def test_non_public_paths_require_the_correct_password(with_file: str) -> None:
    users = ("ana:secret", "ana:wrong", "ana:", "eva:", "none:secret", None)
    assert [call(f"{with_file}/echo/a", user=each).status for each in users] == [200, 401, 401, 401, 401, 401]
    assert call(f"{with_file}/public").status == 200


@pytest.mark.parametrize(
    "header", ["Basic", "Basic !", "Basic /w==", "Basic ñ", "Bearer a", "Bearer", "Other a"]
)
def test_unsupported_credentials_are_rejected(with_file: str, header: str) -> None:
    assert call(f"{with_file}/echo/a", headers={"Authorization": header}).status == 401


def test_five_failed_logins_lock_out_the_user_even_with_the_correct_password(with_file: str) -> None:
    url = f"{with_file}/echo/a"
    assert call(url, user="ana:secret").status == 200
    with ThreadPoolExecutor(8) as pool:
        statuses = sorted(pool.map(lambda guess: call(url, user=f"ana:{guess}").status, range(8)))
    assert statuses == [401] * 5 + [429] * 3
    assert call(url, user="ana:secret").status == 429
    assert call(url, user="ben:secret").status == 200


def test_password_guessing_across_many_user_names_is_also_limited(with_file: str) -> None:
    assert 429 in [call(f"{with_file}/echo/a", user=f"user{at}:a").status for at in range(50)]


def test_a_removed_user_is_rejected_when_the_session_ends(
    with_file: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sessions, "SESSION_S", 0)
    assert [call(f"{with_file}/echo/a", user="ana:secret").status for _ in range(7)] == [200] * 7
    (tmp_path / "users").write_text("ben: secret\n")
    assert call(f"{with_file}/echo/a", user="ana:secret").status == 401


def test_a_password_file_without_users_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "users").touch()
    with pytest.raises(ConfigException, match="doesn't contain any users"):
        PasswordFile(tmp_path / "users")


def test_credentials_do_not_leave_the_machine_without_tls() -> None:
    async def ask() -> None:
        async with aclosing(HttpClient(allows_plain=False)) as peers:
            await peers.call("GET", "http://other.example:80", "/", timeout_s=1, headers={})

    with pytest.raises(PeerUnreachable, match="doesn't use TLS"):
        asyncio.run(ask())


@pytest.mark.integration
def test_authentication_and_authorization_can_be_delegated_to_the_cluster(cluster: WithLogins) -> None:
    with Admin(bootstrap_servers=cluster.open) as admin:
        admin.create_topic("vitals", 1)
    cluster.allow("ana", Operation.READ, "vitals")
    with service_at(authenticator=ClusterAuthenticator(ClientSettings(**cluster.settings()))) as url:
        users = ("ana:secret", "ben:secret", "ana:wrong", None)
        assert [call(f"{url}/topics/vitals", user=each).status for each in users] == [200, 403, 401, 401]
        assert call(f"{url}/topics/vitals", headers={"Authorization": "Bearer a"}).status == 401
        assert "READ on the topic other" in call(f"{url}/topics/other", user="ana:secret").body["message"]


@pytest.mark.integration
def test_only_allowlisted_certificates_can_log_in(cluster: WithLogins) -> None:
    files = cluster.certificates
    tls = TlsSettings(str(files.server), truststore_location=str(files.authority), client_auth="required")
    with service_at("https", tls=tls, authenticator=CertificateAuthenticator(["CN=client"])) as url:
        assert call(f"{url}/echo/a", tls=trusting(files.authority, files.client)).status == 200
        assert call(f"{url}/echo/a", tls=trusting(files.authority, files.server)).status == 403
        with pytest.raises((ssl.SSLError, ConnectionError)):
            call(f"{url}/echo/a", tls=trusting(files.authority))


@pytest.mark.integration
def test_client_certificates_need_a_trust_store(cluster: WithLogins) -> None:
    tls = TlsSettings(str(cluster.certificates.server), client_auth="required")
    with pytest.raises(ConfigException, match="require a trust store"), service_at("https", tls=tls):
        pass


@pytest.mark.integration
def test_a_renewed_certificate_is_used_without_a_restart(cluster: WithLogins, tmp_path: Path) -> None:
    own, renewed = tmp_path / "own.pem", create_certificates(tmp_path)
    own.write_bytes(cluster.certificates.server.read_bytes())
    with service_at("https", tls=TlsSettings(str(own))) as url:
        own.write_bytes(renewed.server.read_bytes())
        assert call(f"{url}/public", tls=trusting(renewed.authority)).status == 200


@pytest.mark.slow
@pytest.mark.parametrize(
    "implementation", ["ottla", pytest.param("apache", marks=pytest.mark.needs("kafka"))]
)
def test_a_service_with_oauth_accepts_both_tokens_and_passwords(implementation: str, tmp_path: Path) -> None:
    with secured_node(tmp_path, implementation) as node:
        own = ClientSettings(
            bootstrap_servers=node.sasl,
            security_protocol="SASL_SSL",
            sasl_mechanism="OAUTHBEARER",
            sasl_oauth_token=node.new_token,
            **node.trust,
        )
        with service_at(authenticator=ClusterAuthenticator(own)) as url:
            headers = (asyncio.run(own_authorization(own)), {"Authorization": "Bearer a.b.c"})
            assert [call(f"{url}/echo/a", headers=each).status for each in headers] == [200, 401]
            users = ("ana:secret", "ana:wrong", "a,=\n\u202e:\x07ñ")
            assert [call(f"{url}/echo/a", user=each).status for each in users] == [200, 401, 401]


async def add_scram_user(settings: ClientSettings, name: str, password: str) -> None:
    cluster = Cluster(settings.addresses, settings, lambda _: None)
    try:
        credential = salted_credential("SCRAM-SHA-512", password, b"1" * 32, 4096)
        await cluster.call(alter_credentials(name, [credential], []))
    finally:
        await cluster.close()


@pytest.mark.integration
def test_a_scram_user_can_log_in_to_a_service_that_uses_plain(tmp_path: Path) -> None:
    authenticator: dict[str, Any] = {"security_protocol": "SASL_SSL", "sasl_mechanism": "PLAIN"}
    authenticator |= {"sasl_username": "ana", "sasl_password": "secret"}
    with secured_node(tmp_path, "ottla") as node:
        own = ClientSettings(bootstrap_servers=node.sasl, **authenticator, **node.trust)
        asyncio.run(add_scram_user(own, "new", "own"))
        with service_at(authenticator=ClusterAuthenticator(own)) as url:
            assert [call(f"{url}/echo/a", user=each).status for each in ("new:own", "new:a")] == [200, 401]
