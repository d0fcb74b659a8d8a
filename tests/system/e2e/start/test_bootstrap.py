"""Tests that `make start` works with any Python, by using a tested version or downloading one."""

import json
import os
import platform
import re
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest
from tools.bootstrap import TESTED

from tests.support.nodes.start_command import STARTED
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_for_output

_IMAGE_PYTHON = f"python{TESTED.split()[0]}"
with_each_untested_python = pytest.mark.parametrize(
    "python",
    [
        pytest.param(name, marks=[pytest.mark.slow, pytest.mark.needs(name)])
        for name in ("python3.9", "python3.15")
    ],
)


class Machine:
    """A new checkout, an empty home, an empty mirror of Python's builds, and a PATH without Python."""

    def __init__(self, directory: Path) -> None:
        self.checkout, self.home, self._programs = (directory / name for name in ("ottla", "home", "bin"))
        for path in (self.checkout, self.home, self._programs):
            path.mkdir()
        for name in ("Makefile", "pyproject.toml", "constraints.txt", "src", "tests", "tools"):
            (self.checkout / name).symlink_to(ROOT / name)
        for name in ("make", "sed", "uname"):
            (self._programs / name).symlink_to(shutil.which(name) or name)
        self._environment = os.environ | {
            "PATH": str(self._programs),
            "XDG_DATA_HOME": str(self.home),
            "XDG_BIN_HOME": str(self.home),
            "UV_PYTHON_INSTALL_MIRROR": (directory / "mirror").as_uri(),
        }

    def install(self, python: str, name: str = "python3") -> None:
        (self._programs / name).symlink_to(ask(python, "executable"))

    def offer_download(self) -> None:
        """Let uv download an archive of the installed Python that has the image's version."""
        archive = self.home.with_name("python.tar.gz")
        with tarfile.open(archive, "w:gz", compresslevel=0) as file:
            file.add(ask(_IMAGE_PYTHON, "base_prefix"), "python")
        major, minor, patch = ask(_IMAGE_PYTHON, "version").split()[0].split(".")
        download = {
            "name": "cpython",
            "arch": {"family": platform.machine()},
            "os": "linux",
            "libc": "gnu",
            "major": int(major),
            "minor": int(minor),
            "patch": int(patch),
            "url": archive.as_uri(),
        }
        listing = self.home.with_name("downloads.json")
        listing.write_text(json.dumps({"stand-in": download}))
        del self._environment["UV_PYTHON_INSTALL_MIRROR"]
        self._environment["UV_PYTHON_DOWNLOADS_JSON_URL"] = str(listing)

    def start(self, *variables: str, until: str = STARTED) -> str:
        """Run `make start` until it prints a text, and return its output."""
        arguments = f"ARGS=--temporary --port={free_ports(1)[0]} --console-port=none --registry-port=none"
        output = self.checkout / "output"
        with output.open("w") as file:
            command = ["make", "start", arguments, *variables]
            process = subprocess.Popen(
                command, cwd=self.checkout, env=self._environment, stdout=file, stderr=file
            )
        try:
            wait_for_output(process, output, until, timeout_s=400)
        finally:
            process.terminate()
            process.wait()
        return output.read_text()


def ask(python: str, attribute: str) -> str:
    """Return an attribute of a Python's module `sys`."""
    return subprocess.check_output([python, "-c", f"import sys; print(sys.{attribute})"], text=True).strip()


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


def test_make_prefers_the_python_version_used_by_the_image() -> None:
    assert f"ARG BASE=python:{TESTED.split()[0]}-" in (ROOT / "Dockerfile").read_text()


def test_make_accepts_the_python_versions_that_the_package_declares() -> None:
    assert re.findall(r"Python :: (3\.\d+)", (ROOT / "pyproject.toml").read_text()) == sorted(TESTED.split())


def test_make_says_what_to_install_if_there_is_no_python(machine: Machine) -> None:
    assert "sudo apt install python3-venv" in machine.start(until="Error 1")


def test_a_working_environment_does_not_need_python_on_the_path(machine: Machine) -> None:
    machine.start(f"PYTHON={sys.executable}")
    assert "Installing" not in machine.start()


@with_each_untested_python
def test_a_broken_environment_is_rebuilt_with_an_installed_tested_python(
    machine: Machine, python: str
) -> None:
    subprocess.run([python, "-m", "venv", "--without-pip", machine.checkout / ".venv"], check=True)
    machine.install(python)
    machine.install(sys.executable, name=f"python3.{sys.version_info.minor}")
    machine.start()
    assert (machine.checkout / ".venv/bin/python").samefile(sys.executable)


@with_each_untested_python
@pytest.mark.needs(_IMAGE_PYTHON)
def test_a_tested_python_is_downloaded_into_the_checkout_if_none_is_installed(
    machine: Machine, python: str
) -> None:
    machine.install(python)
    machine.offer_download()
    assert "uv downloads Python" in machine.start()
    assert (machine.checkout / ".venv/bin/python").resolve().is_relative_to(machine.checkout)
    assert not list(machine.home.iterdir())


@with_each_untested_python
def test_a_failed_download_prints_brief_installation_instructions(machine: Machine, python: str) -> None:
    machine.install(python)
    *_, cause, remedy, next_step, _ = machine.start(until="Error 1").splitlines()
    assert "could not be downloaded" in cause
    assert remedy.startswith("Install Python 3.11 to ")
    assert "PYTHON=" in next_step


@pytest.mark.slow
@pytest.mark.needs("python3.15")
def test_an_untested_python_is_used_if_explicitly_requested(machine: Machine) -> None:
    machine.install(sys.executable)
    machine.start(f"PYTHON={ask('python3.15', 'executable')}", "PIP_NO_INDEX=1", until="Error 1")
    assert (machine.checkout / ".venv/bin/python3.15").exists()
