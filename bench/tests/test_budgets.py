"""Tests that `make budgets` fails on a regression and explains what to do."""

import os
import platform
import re
import subprocess
import sys
from pathlib import Path

import pytest
from tests.support.paths import ROOT, sources

from bench.budgets.__main__ import NAMES, main
from bench.budgets.counts import PYTHON, Verdict, read_budgets, update_budgets

needs_the_images_python = pytest.mark.skipif(
    not platform.python_version().startswith(f"{PYTHON}."), reason=f"the budgets need Python {PYTHON}"
)


def failure_with_planted(name: str) -> str:
    """Return the output of a check with a planted regression, which must fail."""
    environment = os.environ | {"PYTHONPATH": sources(), "OTTLA_INTERPRETED": "1"}
    command = [sys.executable, "-m", "bench.tests.planted", name]
    result = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True)
    assert (result.returncode, result.stderr) == (1, ""), result.stdout
    return result.stdout


@pytest.mark.integration
@needs_the_images_python
@pytest.mark.parametrize(
    "name",
    [pytest.param(name, marks=() if name in ("produce", "start") else pytest.mark.slow) for name in NAMES],
)
def test_ten_percent_more_calls_or_modules_exceeds_the_budget(name: str) -> None:
    [percent] = re.findall(rf"FAIL {name} .*\((\S+)%\)", failure_with_planted(name))
    assert 5 < float(percent) < 15


@pytest.mark.integration
@needs_the_images_python
def test_an_extra_30_mb_per_node_exceeds_the_memory_budget() -> None:
    assert re.findall(r"FAIL (\w+)", failure_with_planted("memory")) == ["memory"]


@pytest.mark.parametrize(("count", "holds"), [(96, False), (98, True), (102, True), (104, False)])
def test_a_count_far_above_or_below_its_budget_fails_the_check(count: int, holds: bool) -> None:
    assert Verdict("fetch", count, budget=100).holds is holds


def test_an_update_changes_only_the_given_counts(tmp_path: Path) -> None:
    path = tmp_path / "counts.toml"
    path.write_text("# Calls\nproduce = 7\nfetch = 100  # a reason\n")
    update_budgets([Verdict("fetch", 110.26, budget=100)], path)
    assert path.read_text() == "# Calls\nproduce = 7\nfetch = 110.3  # a reason\n"


def test_every_recorded_budget_is_checked() -> None:
    assert set(read_budgets()) == set(NAMES)


def test_the_budgets_use_the_same_python_version_as_the_docker_image() -> None:
    assert f"ARG BASE=python:{PYTHON}" in (ROOT / "Dockerfile").read_text()


def test_another_python_version_is_rejected_with_a_suggested_command(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(platform, "python_version", lambda: "3.11.2")
    with pytest.raises(SystemExit, match="2"):
        main([])
    assert f"make budgets PYTHON=python{PYTHON}" in capsys.readouterr().err
