"""Tests that `ottla status` explains client configuration mistakes."""

import pytest

from ottla.cli.commands.status.connection import check_client_properties
from ottla.cli.main import run
from ottla.client.configuring.security_properties import security_arguments
from ottla.config.config_exception import ConfigException

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required;"


@pytest.mark.parametrize(
    ("wrong", "meant"),
    [
        ("sasl.jass.config", "sasl.jaas.config"),
        ("security.protocoll", "security.protocol"),
        ("ssl.trustore.location", "ssl.truststore.location"),
    ],
)
def test_a_misspelled_setting_is_reported(wrong: str, meant: str) -> None:
    with pytest.raises(ConfigException, match=f"Did you mean {meant} instead of {wrong}"):
        check_client_properties({wrong: ""})


def test_java_only_settings_are_accepted() -> None:
    names = ("ssl.keystore.type", "client.dns.lookup", "sasl.client.callback.handler.class", "client.rack")
    check_client_properties(dict.fromkeys(names, ""))


def test_a_login_module_that_java_clients_cannot_use_is_reported() -> None:
    check_client_properties({"sasl.mechanism": "PLAIN", "sasl.jaas.config": PLAIN})
    with pytest.raises(ConfigException, match=r"but SCRAM-SHA-512 needs .*\.ScramLoginModule"):
        check_client_properties({"sasl.mechanism": "SCRAM-SHA-512", "sasl.jaas.config": PLAIN})


def test_a_missing_sasl_mechanism_is_reported() -> None:
    with pytest.raises(ConfigException, match=r"sasl\.mechanism is not set, so GSSAPI"):
        security_arguments({"security.protocol": "SASL_PLAINTEXT"})


def test_status_reports_an_unknown_option(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["status", "--comand-config", "client.properties"]) == 2
    assert "--comand-config" in capsys.readouterr().err
