"""Scripts start Kafka's tools by name or by Java class."""

import os

import pytest

from ottla import KAFKA_VERSION
from ottla.cli.kafka.run_class.main import COMMANDS
from ottla.cli.main import run
from tests.cli.kafka.transcript import TOOLS
from tests.support.paths import ROOT

BIN = ROOT / "bin"


@pytest.mark.parametrize("name", TOOLS)
def test_every_tool_has_a_script_in_bin(name: str) -> None:
    script = BIN / f"{name}.sh"
    assert os.access(script, os.X_OK)
    assert f'/ottla" {TOOLS[name].command} ' in script.read_text()


@pytest.mark.parametrize("name", TOOLS)
def test_a_java_class_name_selects_its_tool(name: str) -> None:
    assert COMMANDS[TOOLS[name].java_class.rpartition(".")[2]] == TOOLS[name].command


def test_a_class_runs_with_its_arguments(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["run-class", "-name", "x", "-loggc", "kafka.Kafka", "--version"]) == 0
    assert capsys.readouterr().out.startswith(KAFKA_VERSION)


def test_an_unknown_class_prints_the_same_error_as_java(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["run-class", "some.Class"]) == 1
    assert "Could not find or load main class some.Class" in capsys.readouterr().err


def test_the_jmx_tool_is_rejected_with_suggested_alternatives(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["run-class", "org.apache.kafka.tools.JmxTool", "--jmx-url", "x"]) == 1
    assert "ottla status" in capsys.readouterr().err
