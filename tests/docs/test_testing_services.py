"""Tests that the service tests in docs/clients/testing.md pass against the unchanged recipes."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.docs.page import blocks
from tests.support.paths import ROOT


def files_on(page: str) -> dict[str, str]:
    """Return a page's programs by the file names in their first lines."""
    programs = (block.text for block in blocks(ROOT / "docs/clients" / page) if block.language == "python")
    named = (program for program in programs if program.startswith("# "))
    return {program.partition("\n")[0].removeprefix("# "): program for program in named}


RECIPES = files_on("recipes.md")
EXAMPLES = files_on("testing.md")


@pytest.fixture(autouse=True)
def _project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, program in (RECIPES | EXAMPLES).items():
        (tmp_path / name).write_text(program)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "src"))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")


def run_pytest(*arguments: str) -> str:
    command = [sys.executable, "-m", "pytest", "-q", "-p", "ottla.testing.plugin", *arguments]
    # The limit is below the two minutes that an unclosed producer would wait at exit.
    completed = subprocess.run(command, capture_output=True, text=True, timeout=110)
    return completed.stdout + completed.stderr


def test_all_examples_pass_in_one_run() -> None:
    assert "\n9 passed in " in run_pytest(*(name for name in EXAMPLES if name.startswith("test_")))


def test_a_typo_in_the_fastapi_handler_is_reported() -> None:
    broken = RECIPES["ward.py"].replace("= record.value", "= record.valeu")
    Path("ward.py").write_text(broken.replace("process(remember)", "process(remember, retry_delays_ms=())"))
    waits_for_failure = 'client.get("/health").status_code == 503'
    test = EXAMPLES["test_ward.py"].replace('client.get("/pulses/luis").json() == 64', waits_for_failure)
    Path("test_ward.py").write_text(test)

    output = run_pytest("test_ward.py::test_a_published_pulse_is_served")
    assert "ERROR at teardown of test_a_published_pulse_is_served" in output
    assert "has no attribute 'valeu'" in output
