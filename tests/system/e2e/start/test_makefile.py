"""Tests that `make` installs the environment or says what is missing."""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from zipfile import ZipFile

import pytest

from tests.support.oracle.apache_kafka import LATEST, OLDEST, PREVIOUS
from tests.support.paths import ROOT

_INSTALLING = "Installing the packages of `run`"
_PROJECT = """
[project]
name = "ottla"
version = "1"
optional-dependencies = {{ server = [], streams = [], connect = [] }}

[dependency-groups]
run = ["{package}"]
"""


@pytest.fixture
def clone(tmp_path: Path) -> Path:
    """A checkout whose group `run` has no package but uv."""
    for name in ("Makefile", "constraints.txt", "src", "tests", "tools"):
        (tmp_path / name).symlink_to(ROOT / name)
    (tmp_path / "pyproject.toml").write_text(_PROJECT.format(package="uv"))
    return tmp_path


def make(clone: Path, target: str = ".venv/run", python: str = sys.executable) -> str:
    command = ["make", target, f"PYTHON={python}"]
    return subprocess.run(
        command, cwd=clone, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    ).stdout


def test_an_interrupted_installation_is_repaired_on_the_next_run(clone: Path) -> None:
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", ".venv"], cwd=clone, check=True)
    make(clone)
    assert (clone / ".venv/run").exists()


def test_two_concurrent_commands_install_only_once(clone: Path) -> None:
    with ThreadPoolExecutor() as pool:
        output = "".join(pool.map(make, [clone, clone]))
    assert output.count(_INSTALLING) == 1
    assert "Error" not in output


@pytest.mark.slow
def test_an_environment_built_with_another_python_is_replaced(clone: Path) -> None:
    make(clone)
    (clone / ".venv/bin/python").unlink()
    (clone / ".venv/bin/python").symlink_to("/bin/false")
    make(clone)
    assert (clone / ".venv/bin/python").resolve() == Path(sys.executable).resolve()


@pytest.mark.parametrize("directory", [".venv", "elsewhere"])
def test_a_user_managed_environment_is_never_emptied(clone: Path, directory: str) -> None:
    package = clone / directory / "lib/python3.10/site-packages/ward-1.dist-info"
    package.mkdir(parents=True)
    if directory != ".venv":
        (clone / ".venv").symlink_to(directory)
    assert "Rename it" in make(clone)
    assert package.exists()


def test_installation_does_not_need_a_writable_cache(clone: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", f"{os.devnull}/cache")
    assert "Error" not in make(clone)


def test_a_failed_installation_shows_its_cause_and_is_retried(clone: Path) -> None:
    (clone / "pyproject.toml").write_text(_PROJECT.format(package="not a requirement"))
    for _ in range(2):
        assert "not a requirement" in make(clone)


def test_packages_come_from_the_mirror_that_is_configured_for_pip(
    clone: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    make(clone)
    (clone / "mirror/ward").mkdir(parents=True)
    (clone / "mirror/ward/index.html").write_text('<a href="ward-1-py3-none-any.whl">ward</a>')
    with ZipFile(clone / "mirror/ward/ward-1-py3-none-any.whl", "w") as wheel:
        wheel.writestr("ward.py", "")
        wheel.writestr("ward-1.dist-info/METADATA", "Metadata-Version: 2.1\nName: ward\nVersion: 1\n")
        wheel.writestr("ward-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
        wheel.writestr("ward-1.dist-info/RECORD", "")
    (clone / ".venv/pip.conf").write_text(f"[global]\nindex-url = {(clone / 'mirror').as_uri()}")
    for name in [name for name in os.environ if name.startswith(("PIP_", "UV_"))]:
        monkeypatch.delenv(name)
    (clone / "pyproject.toml").write_text(_PROJECT.format(package="ward==1"))
    output = make(clone)
    assert list(clone.glob(".venv/lib/*/site-packages/ward.py")), output


@pytest.mark.parametrize("target", ["start", "test", "hospital"])
def test_make_does_not_fall_back_if_the_requested_python_is_missing(clone: Path, target: str) -> None:
    assert "PYTHON=python2.1 is missing" in make(clone, target, python="python2.1")


@pytest.mark.parametrize("release", [LATEST, PREVIOUS, OLDEST])
def test_make_downloads_every_kafka_release_that_the_tests_use(clone: Path, release: str) -> None:
    commands = subprocess.check_output(["make", "--dry-run", "nightly"], cwd=clone, text=True)
    assert f"-Dkafka.version={release} " in commands
