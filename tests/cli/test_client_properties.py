"""Tests for reading client properties from files and command lines."""

import re
from pathlib import Path

import pytest

from ottla.cli.clients.client_properties import ClientProperties, key_values, read_properties
from ottla.cli.java.exceptions import JavaException
from ottla.config.config_exception import ConfigException


def test_defaults_match_the_kafka_clients() -> None:
    settings = ClientProperties({}).settings("me")
    assert (settings.client_id, settings.request_timeout_ms, settings.default_api_timeout_ms) == (
        "me",
        30_000,
        60_000,
    )


def test_explicit_properties_override_the_defaults() -> None:
    settings = ClientProperties({"client.id": "you", "retry.backoff.ms": " 7 "}).settings("me")
    assert (settings.client_id, settings.retry_backoff_ms) == ("you", 7)


@pytest.mark.parametrize("text", ["soon", "-1", "1.5", "2147483648"])
def test_values_of_the_wrong_type_are_rejected(text: str) -> None:
    with pytest.raises(ConfigException, match=r"request\.timeout\.ms"):
        ClientProperties({"request.timeout.ms": text})


def test_unknown_settings_are_ignored() -> None:
    assert ClientProperties({"made.up": "x"}).settings("me").client_id == "me"


def test_unknown_security_protocols_are_rejected() -> None:
    ClientProperties({"security.protocol": "plaintext"})
    with pytest.raises(ConfigException, match=r"Invalid value TELNET for configuration security\.protocol"):
        ClientProperties({"security.protocol": "TELNET"})


def test_a_properties_file_is_parsed_as_in_java(tmp_path: Path) -> None:
    file = tmp_path / "client.properties"
    file.write_text("# words\na = 1\nb: two \\\n  words\n")
    assert read_properties(str(file)) == {"a": "1", "b": "two words"}


def test_the_error_for_a_missing_file_includes_its_path() -> None:
    with pytest.raises(JavaException) as raised:
        read_properties("/absent/file")
    assert (str(raised.value), raised.value.thrown) == (
        "/absent/file",
        "java.nio.file.NoSuchFileException",
    )


def test_arguments_are_parsed_as_key_value_pairs() -> None:
    assert key_values(["a=1", "b=2=3", "c"]) == {"a": "1", "b": "2=3", "c": ""}


def jaas(options: str) -> str:
    return f"a.LoginModule required {options};"


def test_a_client_can_log_in_with_an_access_token() -> None:
    settings = ClientProperties(
        {
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": "OAUTHBEARER",
            "sasl.oauthbearer.token.endpoint.url": "https://localhost/token",
            "sasl.jaas.config": jaas('clientId="me" clientSecret="secret"'),
        }
    ).settings("me")
    assert callable(settings.sasl_oauth_token)


@pytest.mark.parametrize(
    ("mechanism", "options", "reason"),
    [
        ("CRAM-MD5", "", "sasl.mechanism CRAM-MD5 is not supported. Choose one of: PLAIN"),
        ("PLAIN", 'username="me"', "sasl.jaas.config is missing password"),
        ("OAUTHBEARER", "", "sasl.oauthbearer.token.endpoint.url is missing"),
    ],
)
def test_unusable_authentication_settings_are_rejected_immediately(
    mechanism: str, options: str, reason: str
) -> None:
    given = {"security.protocol": "SASL_SSL", "sasl.mechanism": mechanism, "sasl.jaas.config": jaas(options)}
    with pytest.raises(ConfigException, match=re.escape(reason)):
        ClientProperties(given)


def test_an_unreadable_certificate_file_is_reported() -> None:
    with pytest.raises(ConfigException, match=r"/absent\.jks: No such file or directory"):
        ClientProperties({"security.protocol": "SSL", "ssl.truststore.location": "/absent.jks"})


def test_a_command_authenticates_with_python_client_properties() -> None:
    login = {"sasl.mechanism": "PLAIN", "sasl.username": "me", "sasl.password": "secret"}
    settings = ClientProperties({"security.protocol": "SASL_PLAINTEXT", **login}).settings("tool")
    assert (settings.sasl_username, settings.sasl_password) == ("me", "secret")
