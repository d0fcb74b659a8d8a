"""Tests for config providers, which resolve variables from files, directories and the environment."""

import asyncio
import logging
from pathlib import Path

import pytest

from ottla.cli.clients.client_properties import ClientProperties
from ottla.client.configuring.properties import with_properties
from ottla.config.config_exception import ConfigException
from ottla.config.providers import resolve_variables
from ottla.protocol.wire.messages.describe_configs_request import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
)
from ottla.server.config.support_checks import check_supported, ignored_keys
from tests.server.requests.node_with_logins import PLAIN_MODULE, connection, node_with_logins

PACKAGE = "org.apache.kafka.common.config.provider"
PROVIDERS = {
    "config.providers": "file,dir,env",
    "config.providers.file.class": f"{PACKAGE}.FileConfigProvider",
    "config.providers.dir.class": f"{PACKAGE}.DirectoryConfigProvider",
    "config.providers.env.class": f"{PACKAGE}.EnvVarConfigProvider",
}
CLIENT = PROVIDERS | {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "PLAIN",
    "sasl.jaas.config": f'{PLAIN_MODULE} username="ana" password="${{env:PASSWORD}}";',
}


@pytest.fixture(autouse=True)
def secrets(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "secrets.properties").write_text("password=contraseña\n", encoding="utf-8")
    (tmp_path / "open").mkdir()
    (tmp_path / "open/password").write_text("whole file\n")
    (tmp_path / "open/link").symlink_to(tmp_path / "secrets.properties")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PASSWORD", "canary")


def resolved(text: str, parameters: dict[str, str] | None = None) -> str:
    return resolve_variables(PROVIDERS | (parameters or {}) | {"key": text})["key"]


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("${file:secrets.properties:password}", "contraseña"),
        ("${dir:open:password}", "whole file\n"),
        ("a ${env:PASSWORD} b ${env:PASSWORD}", "a canary b canary"),
    ],
)
def test_a_variable_is_resolved_by_its_provider(text: str, value: str) -> None:
    assert resolved(text) == value


@pytest.mark.parametrize(
    "text",
    ["${vault:a:b}", "${env:MISSING}", "${file:secrets.properties:x}", "${dir:open:../secrets.properties}"],
)
def test_an_unresolved_variable_is_left_unchanged(text: str) -> None:
    assert resolved(text) == text


@pytest.mark.parametrize("path", ["secrets.properties", "open/../secrets.properties", "open/link"])
def test_files_outside_the_allowed_paths_are_not_read(path: str, tmp_path: Path) -> None:
    text = f"${{file:{tmp_path}/{path}:password}}"
    assert resolved(text, {"config.providers.file.param.allowed.paths": f"{tmp_path}/open"}) == text


def test_environment_variables_outside_the_allow_list_are_not_read() -> None:
    limit = {"config.providers.env.param.allowlist.pattern": "PASS"}
    assert resolved("${env:PASSWORD}", limit) == "${env:PASSWORD}"


def test_a_missing_file_is_an_error() -> None:
    with pytest.raises(ConfigException, match="Could not read properties from file missing"):
        resolved("${file:missing:password}")


def test_other_java_provider_classes_are_rejected() -> None:
    with pytest.raises(ConfigException, match="Java classes can't be loaded"):
        resolved("", {"config.providers.env.class": "com.example.Vault"})


def test_a_node_accepts_config_provider_settings_without_a_warning() -> None:
    check_supported(PROVIDERS)
    assert not list(ignored_keys(PROVIDERS))


def test_a_node_uses_a_provided_password_without_exposing_it(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG)
    jaas = {"listener.name.users.plain.sasl.jaas.config": f'{PLAIN_MODULE} user_ana="${{env:PASSWORD}}";'}
    broker = DescribeConfigsResource(resource_type=4, resource_name="1", configuration_keys=None)

    async def run() -> str:
        async with node_with_logins(PROVIDERS | jaas) as port, connection(port, "canary") as ana:
            return repr(await ana.request(DescribeConfigsRequest(resources=[broker], include_synonyms=True)))

    described = asyncio.run(run())
    assert "users.plain.sasl.jaas.config" in described
    assert "canary" not in described + caplog.text


def test_a_login_module_parse_error_does_not_leak_a_provided_password(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("PASSWORD", 'a"canary')
    with pytest.raises(ConfigException, match=r"Value not specified for key '\[hidden\]'"):
        ClientProperties(CLIENT)


def test_tools_resolve_config_providers() -> None:
    assert ClientProperties(CLIENT).settings("tool").sasl_password == "canary"


def test_python_client_properties_resolve_config_providers() -> None:
    assert with_properties({}, CLIENT, {"security_protocol": str})["sasl_password"] == "canary"
