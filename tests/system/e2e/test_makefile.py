"""`make` installs the environment."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.paths import ROOT


@pytest.mark.slow
def test_an_interrupted_installation_is_repaired_by_the_next(tmp_path: Path) -> None:
    shutil.copy(ROOT / "Makefile", tmp_path)
    (tmp_path / "requirements").mkdir()
    (tmp_path / "requirements/run.lock").touch()
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", ".venv"], cwd=tmp_path, check=True)
    completed = subprocess.run(
        ["make", ".venv/run", "UV=", f"PYTHON={sys.executable}"], cwd=tmp_path, capture_output=True, text=True
    )
    assert completed.returncode == 0, completed.stderr
    assert (tmp_path / ".venv/bin/pip").exists()
    assert "Installing packages into .venv" in completed.stdout
