"""Tests for which processes load the wide build, and that none loads a stale one."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from tools.compile import run_compiler

from ottla.compiled import WIDE_MODULES
from tests.support.nodes.start_command import properties, started
from tests.support.paths import ROOT
from tests.support.wide_build import wide_build

pytestmark = pytest.mark.needs("wide")

_STARTUP_LINE = "The request path is compiled"
_CHOOSE = "import ottla.compiled; ottla.compiled.use_wide_build()"
_PRINT_FILES = f"for name in {WIDE_MODULES}: print(__import__('importlib').import_module(name).__file__)"


@pytest.fixture
def image(tmp_path: Path) -> dict[str, str]:
    """The variables of a process in an installation that is laid out like the container image."""
    shutil.copytree(ROOT / "src", tmp_path / "src")
    (tmp_path / "build").mkdir()
    (tmp_path / "build/nodes").symlink_to(wide_build().parent)
    (tmp_path / "build/compiled").symlink_to(ROOT / "build/compiled")
    return {"PYTHONPATH": str(tmp_path / "src"), "OTTLA_WIDE": "", "OTTLA_INTERPRETED": ""}


def python(program: str, variables: dict[str, str]) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-P", "-c", program]
    return subprocess.run(command, env=os.environ | variables, capture_output=True, text=True)


def builds_in(paths: str) -> set[str]:
    return set(re.findall(r"/build/(nodes|wide|compiled)/ottla_", paths))


@pytest.mark.parametrize("command", ["start", "server-start"])
def test_a_node_in_the_image_loads_only_the_wide_build(
    command: str, image: dict[str, str], tmp_path: Path
) -> None:
    file = str(properties(tmp_path))
    storage = [
        "storage",
        "format",
        "--config",
        file,
        "--cluster-id",
        "5L6g3nShT-eMCtK--X86sw",
        "--standalone",
    ]
    subprocess.run([sys.executable, "-m", "ottla", *storage], check=True)

    with started([file], tmp_path, command=command, **image) as node:
        assert (tmp_path / "out").read_text().count(_STARTUP_LINE) == 1
        if sys.platform == "linux":
            assert builds_in(Path(f"/proc/{node.pid}/maps").read_text()) == {"wide"}


def test_a_node_in_a_checkout_ignores_the_wide_build_without_the_switch(tmp_path: Path) -> None:
    with started(["--temporary", "--port=0"], tmp_path, OTTLA_WIDE=""):
        assert _STARTUP_LINE not in (tmp_path / "out").read_text()


def test_every_module_of_the_wide_build_is_loaded_from_it(image: dict[str, str]) -> None:
    files = python(f"{_CHOOSE}\n{_PRINT_FILES}", image).stdout.splitlines()
    assert [builds_in(file) for file in files] == [{"nodes"}] * len(WIDE_MODULES)


def test_other_processes_in_the_image_do_not_load_the_wide_build(image: dict[str, str]) -> None:
    assert builds_in(python(_PRINT_FILES, image).stdout) == {"compiled"}


def test_the_variable_for_interpreted_code_also_disables_the_wide_build(image: dict[str, str]) -> None:
    files = python(f"{_CHOOSE}\n{_PRINT_FILES}", image | {"OTTLA_INTERPRETED": "1"}).stdout.splitlines()
    assert {Path(file).suffix for file in files} == {".py"}


def test_choosing_the_wide_build_after_importing_one_of_its_modules_is_an_error(
    image: dict[str, str],
) -> None:
    error = python(f"import {WIDE_MODULES[0]}; {_CHOOSE}", image).stderr
    assert f"RuntimeError: The wide build must be chosen before {WIDE_MODULES[0]} is imported" in error


@pytest.mark.parametrize(
    ("file", "old", "new"),
    [
        pytest.param("server/requests/pipeline.py", "import logging", "import  logging", id="a module"),
        pytest.param("server/core/groups/last_rebalance.py", "\nclass ", "\n\nclass ", id="an import"),
        pytest.param("server/core/metadata/features.py", "\nclass ", "\n\nclass ", id="an indirect import"),
        pytest.param("compiled.py", "-O1", "-O2", id="the flags"),
        pytest.param("compiled.py", "clock deadlines", "clock", id="the list of modules"),
    ],
)
def test_a_stale_wide_build_is_never_loaded(
    file: str, old: str, new: str, image: dict[str, str], tmp_path: Path
) -> None:
    source = tmp_path / "src/ottla" / file
    assert old in source.read_text()
    source.write_text(source.read_text().replace(old, new))
    (tmp_path / "build/wide").symlink_to(wide_build().parent)

    assert builds_in(python(f"{_CHOOSE}\n{_PRINT_FILES}", image).stdout) == {"compiled"}
    assert "Run `make wide` first" in python(_CHOOSE, image | {"OTTLA_WIDE": "1"}).stderr


def test_a_warning_from_mypyc_fails_the_build(tmp_path: Path) -> None:
    (tmp_path / "ottla").mkdir()
    (tmp_path / "ottla/lazy.py").write_text("squares = (number * number for number in range(9))\n")
    command = [sys.executable, "-c", "import mypyc.build; mypyc.build.mypycify(['ottla/lazy.py'])"]

    with pytest.raises(subprocess.CalledProcessError) as failure:
        run_compiler(command, str(tmp_path))
    assert "warning: Treating generator comprehension as list" in failure.value.output
