"""Tests for the layout of the help, and for the errors about command lines."""

import re

import pytest

from ottla.cli.main import run
from tests.cli.every_command.test_addresses import OPTIONS

Output = pytest.CaptureFixture[str]
_CONNECTION = re.compile(r"  (-b, |--registry URL|--connect URL|--command-config|--user NAME +Log in)")
_FILTERS = {
    "tail beds": "word key grep value header partition offset since until fields",
    "dead-letters": "consumer",
    "dead-letters discard failed --all": "consumer",
    "groups reset-offsets ward --to start": "topic partition",
    "groups skip ward": "at",
    "groups reprocess ward --topic beds": "topic partition offsets since until",
    "acls delete ana": "host permission",
}
_VALUES = {"since": "1h", "until": "1h", "permission": "deny"}


@pytest.mark.parametrize("command", OPTIONS)
def test_the_help_lists_connection_options_last(command: str, capsys: Output) -> None:
    assert run([*command.split(), "--help"]) == 0
    lines = capsys.readouterr().out.partition("\nOptions:\n")[2].splitlines()
    options = [line for line in lines if line.startswith("  -") and "--help" not in line]
    assert options == sorted(options, key=lambda line: bool(_CONNECTION.match(line)))


def test_the_help_lists_subcommands_before_options(capsys: Output) -> None:
    assert run(["topics", "--help"]) == 0
    assert re.findall(r"(?m)^\w+:$", capsys.readouterr().out) == ["Commands:", "Options:"]


@pytest.mark.parametrize(
    ("command", "name"), [(command, name) for command, names in _FILTERS.items() for name in names.split()]
)
def test_a_repeated_filter_is_rejected(command: str, name: str, capsys: Output) -> None:
    option = f"--{name}={_VALUES.get(name, '1')}"
    assert run([*command.split(), option, option, "--bootstrap-server=127.0.0.1:1"]) == 2
    assert f"--{name} takes a single value." in capsys.readouterr().err


def test_alter_config_suggests_set_instead_of_config(capsys: Output) -> None:
    assert run(["topics", "alter-config", "beds", "--config", "retention.ms=1d"]) == 2
    assert "Did you mean --set retention.ms=1d?" in capsys.readouterr().err
