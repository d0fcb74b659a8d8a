"""Tests that another project can install Ottla from a checkout and use it to test its services."""

import os
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest

from tests.docs.page import blocks
from tests.support.paths import ROOT

SAVED_AS = "saved as "


def run(commands: str, directory: Path) -> str:
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    completed = subprocess.run(
        ["sh", "-ec", commands],
        cwd=directory,
        env=environment,
        capture_output=True,
        text=True,
        timeout=600,
    )
    assert completed.returncode == 0, completed.stdout + completed.stderr
    return completed.stdout


@pytest.mark.slow
def test_the_tutorial_project_works_in_a_fresh_environment(tmp_path: Path) -> None:
    found = list(blocks(ROOT / "docs/clients/tutorial.md"))
    [installation] = [block.text for block in found if "pip install" in block.text]
    project = tmp_path / "laboratory"
    run(installation.replace("path/to/ottla", str(ROOT)), tmp_path)
    for block in found:
        if block.note.startswith(SAVED_AS):
            (project / block.note.removeprefix(SAVED_AS)).write_text(block.text)
    assert "2 passed" in run(". .venv/bin/activate && pytest -q", project)


def test_importing_the_client_requires_only_two_small_packages(tmp_path: Path) -> None:
    for name in ("crc32c", "mypy_extensions.py"):
        (tmp_path / name).symlink_to(Path(sysconfig.get_path("purelib"), name))
    program = "import ottla.client.blocking, ottla.client.admin, ottla.client.share_consumer, ottla.testing"
    without_site_packages = [sys.executable, "-S", "-c", program]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join((str(ROOT / "src"), str(tmp_path)))}
    assert subprocess.run(without_site_packages, env=environment).returncode == 0
