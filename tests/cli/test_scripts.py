"""Tests that every Kafka tool command has a script named after the tool."""

import re

import pytest

from ottla.cli.catalogue import TOOL_MODULES, summary
from tests.support.paths import ROOT

BIN = ROOT / "bin"
NAMED = [(name, tool) for name in TOOL_MODULES for tool in re.findall(r"kafka-[\w-]+", summary(name))]


@pytest.mark.parametrize(("command", "tool"), NAMED)
def test_every_tool_has_a_script(command: str, tool: str) -> None:
    assert f'/ottla" {command} "$@"' in (BIN / f"{tool}.sh").read_text()
