"""Every command for a tool of Kafka has a script with the tool's name."""

import re

import pytest

from ottla.cli.commands.help import commands
from tests.support.paths import ROOT

BIN = ROOT / "bin"
NAMED = [(name, tool) for name, summary in commands() for tool in re.findall(r"kafka-[\w-]+", summary)]


@pytest.mark.parametrize(("command", "tool"), NAMED)
def test_a_tool_has_its_script(command: str, tool: str) -> None:
    assert f'/ottla" {command} "$@"' in (BIN / f"{tool}.sh").read_text()
