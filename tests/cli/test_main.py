"""The command `ottla` with its version, help and unknown commands."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from ottla.cli.main import run
from tests.support.paths import ROOT

LAUNCHER = ROOT / "bin/ottla"


def test_the_version_is_printed(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["--version"]) == 0
    assert "(Ottla " in capsys.readouterr().out


@pytest.mark.parametrize(("typed", "meant"), [("topic", "topics"), ("consumer-group", "consumer-groups")])
def test_the_right_command_is_suggested_for_a_misspelt_one(
    typed: str, meant: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run([typed]) == 2
    assert f"{meant}?" in capsys.readouterr().err


def test_a_closed_pipe_is_not_an_error() -> None:
    done = subprocess.run(
        ["bash", "-c", '"$0" --help | true; exit ${PIPESTATUS[0]}', LAUNCHER],
        capture_output=True,
        text=True,
    )
    assert (done.returncode, done.stderr) == (0, "")


def test_a_missing_package_is_named_with_the_command_that_installs_it() -> None:
    without_packages = [sys.executable, "-S", "-m", "ottla", "start", "--temporary", "--port", "0"]
    source = str(LAUNCHER.parents[1] / "src")
    done = subprocess.run(
        without_packages, env={**os.environ, "PYTHONPATH": source}, capture_output=True, text=True, timeout=30
    )
    assert done.returncode == 1
    assert done.stderr.startswith("ottla: The Python package ")
    assert "make .venv/run" in done.stderr
    assert "Traceback" not in done.stderr


def test_the_launcher_imports_nothing_from_the_current_folder(tmp_path: Path) -> None:
    for name in ("http", "ottla"):
        (tmp_path / f"{name}.py").write_text("raise SystemExit(3)")
    assert subprocess.run([LAUNCHER, "--version"], cwd=tmp_path, capture_output=True).returncode == 0
