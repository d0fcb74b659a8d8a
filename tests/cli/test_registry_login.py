"""Tests that Kafka credentials go to a registry only on request, and only over TLS or loopback."""

from collections.abc import Callable
from email.message import Message
from io import BytesIO
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import OpenerDirector, Request

import pytest

from ottla.cli.main import run
from ottla.web.users import Credentials

SASL = """security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=PlainLoginModule required username="ana" password="secret";
basic.auth.credentials.source=SASL_INHERIT
"""
Logins = Callable[..., list[str | None]]


@pytest.fixture
def logins(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Logins:
    """Runs `ottla schemas` without a network, and returns the `Authorization` header of each request."""
    sent: list[str | None] = []

    def refuse(_: OpenerDirector, request: Request, **_options: object) -> None:
        sent.append(request.get_header("Authorization"))
        raise HTTPError(request.full_url, 403, "", Message(), BytesIO())

    def list_schemas(url: str, *options: str, settings: str = SASL) -> list[str | None]:
        (tmp_path / "client").write_text(settings)
        assert (
            run(["schemas", "list", f"--registry={url}", f"--command-config={tmp_path}/client", *options])
            == 1
        )
        return sent

    monkeypatch.setattr(OpenerDirector, "open", refuse)
    monkeypatch.setenv("OTTLA_PASSWORD", "secret")
    return list_schemas


@pytest.mark.parametrize("url", ["https://registry.example", "http://localhost:1", "http://[::1]:1"])
def test_kafka_credentials_are_sent_over_a_private_connection(url: str, logins: Logins) -> None:
    assert logins(url) == [Credentials("ana", "secret").authorization]


@pytest.mark.parametrize("url", ["http://registry.example", "https://a.example, http://b.example"])
def test_kafka_credentials_are_not_sent_to_an_unencrypted_registry(url: str, logins: Logins) -> None:
    assert logins(url) == [None]


def test_a_typed_password_is_not_sent_unencrypted(logins: Logins) -> None:
    assert logins("http://registry.example", "--user=ana") == []


def test_registry_specific_credentials_are_always_sent(logins: Logins) -> None:
    sent = logins("http://registry.example", settings=f"{SASL}basic.auth.user.info=own:key")
    assert sent == [Credentials("own", "key").authorization]


@pytest.mark.parametrize(
    ("settings", "advice"),
    [
        (
            SASL.replace("=PLAIN\n", "=OAUTHBEARER\n"),
            "set bearer.auth.credentials.source=SASL_OAUTHBEARER_INHERIT",
        ),
        (SASL.replace("=PLAIN\n", "=GSSAPI\n"), "can't inherit a Kerberos login"),
        (SASL.replace("SASL_INHERIT", "INHERIT"), "must be URL, USER_INFO or SASL_INHERIT"),
        (SASL.replace("SASL_INHERIT", "USER_INFO"), "basic.auth.user.info is missing"),
        ("basic.auth.credentials.source=SASL_INHERIT", "needs a Kafka login"),
    ],
)
def test_a_credentials_source_that_does_not_match_the_settings_is_rejected(
    settings: str, advice: str, logins: Logins, capsys: pytest.CaptureFixture[str]
) -> None:
    assert logins("https://registry.example", settings=settings) == []
    assert advice in capsys.readouterr().err


def test_the_user_option_replaces_the_configured_credentials(logins: Logins) -> None:
    sent = logins("https://registry.example", "--user=bob", settings=f"{SASL}bearer.auth.token=fixed")
    assert sent == [Credentials("bob", "secret").authorization]
