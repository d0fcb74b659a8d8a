"""Tests for the `OTTLA_COMMAND_CONFIG` default file, whose credentials never go to other addresses."""

from pathlib import Path
from typing import Any

import click
import pytest

from ottla.cli.main import run
from ottla.cli.targets.addresses import CONNECT, REGISTRY, resolve_target
from ottla.cli.workflows.service_command import service_target

FILE = """bootstrap.servers=one:9092, localhost:9093
schema.registry.url=https://own:tiger@registry:8081
connect.url=http://localhost:8083
sasl.password=production
"""


@pytest.fixture(autouse=True)
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (path := tmp_path / "production.properties").write_text(FILE)
    monkeypatch.setenv("OTTLA_COMMAND_CONFIG", str(path))
    return path


@pytest.mark.parametrize(
    "options",
    [
        {},
        {"bootstrap_server": "ONE:9092"},
        {"bootstrap_server": "127.0.0.1:9093,one:9092"},
        {"registry": "https://registry:8081/"},
        {"registry": "none", "connect": "localhost:8083"},
    ],
)
def test_the_file_applies_to_its_own_addresses(options: dict[str, Any]) -> None:
    assert resolve_target(dict(options)).properties() == {"sasl.password": "production"}


@pytest.mark.parametrize(
    "line",
    [
        "topics list test:9092",
        "topics list -b one:9092,test:9092",
        "status one:9093",
        "tail beds --registry http://registry:8081",
        "schemas list --registry https://ana:tiger@test",
        "schemas list --registry https://ana:12/tiger@registry:8081",
        "connect --connect localhost:8084",
        "connect --connect http://localhost:1/?@localhost:8083",
        "topics list -b localhost:1,ana@one:9092",
        "backup run backup test:9092",
    ],
)
def test_an_option_with_a_different_address_is_rejected(
    line: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(line.split()) == 1
    error = capsys.readouterr().err
    assert "doesn't contain that address. Pass the matching file with --command-config" in error
    assert "tiger" not in error


@pytest.mark.parametrize("variable", ["KAFKA_BOOTSTRAP_SERVERS", "SCHEMA_REGISTRY_URL", "CONNECT_URL"])
def test_a_variable_with_a_different_address_is_rejected(
    variable: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(variable, "test:1")
    with pytest.raises(click.ClickException, match=f"{variable} specifies test:1"):
        resolve_target({})


def test_the_option_overrides_the_variable(tmp_path: Path, file: Path) -> None:
    file.unlink()
    (other := tmp_path / "test.properties").write_text("client.id=test")
    target = resolve_target({"command_config": str(other), "bootstrap_server": "test:9092"})
    assert (target.properties(), target.find(REGISTRY)) == ({"client.id": "test"}, None)


@pytest.mark.parametrize("text", [None, "sasl.password=production", "bootstrap.servers="])
def test_the_file_must_exist_and_list_its_brokers(text: str | None, file: Path) -> None:
    file.unlink()
    if text:
        file.write_text(text)
    with pytest.raises(click.ClickException, match="OTTLA_COMMAND_CONFIG"):
        resolve_target({})


def test_an_empty_variable_counts_as_unset(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("OTTLA_COMMAND_CONFIG", "")
    assert resolve_target({}).bootstrap == "localhost:9092"


def test_an_address_in_the_file_counts_even_if_it_equals_the_default() -> None:
    target = resolve_target({})
    assert (target.find(CONNECT), target.names(CONNECT)) == ("http://localhost:8083", True)


@pytest.mark.parametrize("options", [[], ["--connect=http://localhost:8083"]])
def test_the_error_for_a_missing_address_says_which_line_to_add(
    options: list[str], file: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file.write_text("bootstrap.servers=localhost:9092\nsecurity.protocol=SASL_SSL\n")
    assert run(["connect", *options]) != 0
    assert " connect.url=http://localhost:8083 to " in capsys.readouterr().err


def test_services_ignore_the_variable() -> None:
    target = service_target({"overrides": []}, {}, {})
    assert (target.bootstrap, target.properties()) == ("localhost:9092", {})


@pytest.mark.parametrize("line", ["backup run backup --follow", "health missing.properties", "topics --list"])
def test_continuous_backups_health_checks_and_kafka_tools_ignore_the_variable(
    line: str, file: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file.unlink()
    assert run(line.split()) != 0  # each lacks something else
    assert file.name not in capsys.readouterr().err
