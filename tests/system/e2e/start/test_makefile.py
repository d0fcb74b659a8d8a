"""`make` installs the environment, or says what is missing."""

import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.support.paths import ROOT

_INSTALLED = "Installed the packages of `run`"


@pytest.fixture
def clone(tmp_path: Path) -> Path:
    """A checkout whose set `run` is empty."""
    for name in ("Makefile", "src", "tools"):
        (tmp_path / name).symlink_to(ROOT / name)
    (tmp_path / "requirements").mkdir()
    (tmp_path / "requirements/lock.toml").write_text("sets.run = []")
    return tmp_path


def make(clone: Path, target: str = ".venv/run", python: str = sys.executable) -> str:
    command = ["make", target, f"PYTHON={python}"]
    return subprocess.run(
        command, cwd=clone, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    ).stdout


def test_an_interrupted_installation_is_repaired_by_the_next(clone: Path) -> None:
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", ".venv"], cwd=clone, check=True)
    assert _INSTALLED in make(clone)


def test_two_commands_at_the_same_time_install_once(clone: Path) -> None:
    with ThreadPoolExecutor() as pool:
        output = "".join(pool.map(make, [clone, clone]))
    assert output.count(_INSTALLED) == 1
    assert "Error" not in output


def test_an_environment_of_another_python_is_replaced(clone: Path) -> None:
    (clone / ".venv/bin").mkdir(parents=True)
    (clone / ".venv/bin/python").symlink_to("/bin/false")
    shutil.copy(clone / "requirements/lock.toml", clone / ".venv/run")
    assert _INSTALLED in make(clone)


def test_a_failed_installation_shows_its_cause_and_is_tried_again(clone: Path) -> None:
    (clone / "requirements/lock.toml").write_text('sets.run = ["not a requirement"]\nhashes.not = []')
    for _ in range(2):
        assert "Invalid requirement" in make(clone)


def test_a_package_without_a_hash_is_refused(clone: Path) -> None:
    (clone / "requirements/lock.toml").write_text('sets.run = ["click==8.2.1"]\nhashes."click==8.2.1" = []')
    assert "Hashes are required" in make(clone)


@pytest.mark.parametrize("target", ["start", "test", "hospital"])
def test_without_a_recent_python_make_says_what_to_install(clone: Path, target: str) -> None:
    assert "sudo apt install python3-venv" in make(clone, target, python="python2.1")
