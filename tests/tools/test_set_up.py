"""Tests that the environment that `make` sets up also works for the user's own programs and installations."""

import os
import subprocess
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path

import pytest
from tools.compile import compile_into

from ottla.compiled import build_name
from tests.support.paths import ROOT


@pytest.mark.integration
def test_the_python_set_up_by_make_imports_ottla_and_the_demo_from_any_directory(tmp_path: Path) -> None:
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    command = [f"{ROOT}/.venv/bin/python", "-c", "import ottla.client.blocking, hospital.events"]
    subprocess.run(command, cwd=tmp_path, env=environment, check=True)


def test_installation_reuses_already_compiled_modules(tmp_path: Path) -> None:
    built = tmp_path / "cache" / build_name()
    built.mkdir(parents=True)
    library = built / f"library{EXTENSION_SUFFIXES[0]}"
    library.write_text("compiled")
    compile_into(tmp_path / "wheel", cache=tmp_path / "cache")
    assert (tmp_path / "wheel" / build_name() / library.name).read_text() == "compiled"
