"""Suggested commands work in a shell."""

import os
import subprocess

import pytest

from ottla.server.node.ottla_command import ottla_command
from tests.support.paths import ROOT


@pytest.mark.parametrize("folder", ["", "bin", "docs", "src/ottla/cli"])
def test_a_suggested_command_runs_in_the_current_folder(folder: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(ROOT / folder)
    done = subprocess.run(ottla_command("help"), shell=True, capture_output=True, text=True)
    assert "usage: " in done.stdout, done.stderr


def test_a_command_on_the_path_is_suggested_by_name(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(ROOT / "bin"), prepend=os.pathsep)
    assert ottla_command("topics", "two words") == "ottla topics 'two words'"
