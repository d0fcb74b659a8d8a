"""Tests for the commands on the installation page, with the built wheel and the real installers."""

import os
import re
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from tests.docs.page import blocks
from tests.docs.page_runner import Terminal
from tests.docs.test_installation import run
from tests.support.oracle.ports import free_ports
from tests.support.paths import ROOT
from tests.support.waiting import wait_until
from tools import uv

pytestmark = pytest.mark.slow

_BLOCKS = [block.text for block in blocks(ROOT / "docs/installation.md") if block.language == "sh"]


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("wheel")
    subprocess.run([sys.executable, "-m", "build", "--wheel", "--outdir", directory, ROOT], check=True)
    return next(directory.glob("*.whl"))


@pytest.fixture(scope="module")
def installers(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A virtual environment with the latest installers, but without Ottla."""
    directory = tmp_path_factory.mktemp("installers")
    run(f"'{sys.executable}' -m venv . && bin/pip install --no-compile pipx poetry uv", directory)
    return directory


@pytest.fixture
def project(installers: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An empty project directory. The installers are on the PATH, and only write next to this directory."""
    variables = uv.variables(installers) | {
        "PATH": f"{tmp_path}/bin:{installers}/bin:{os.defpath}",
        "POETRY_CACHE_DIR": f"{tmp_path}/poetry",
        "POETRY_KEYRING_ENABLED": "false",
        "PIPX_HOME": f"{tmp_path}/pipx",
        "PIPX_BIN_DIR": f"{tmp_path}/bin",
        "PIPX_MAN_DIR": f"{tmp_path}/man",
        "UV_CACHE_DIR": f"{tmp_path}/cache",
        "UV_PYTHON": os.path.realpath(sys.executable),  # the wheel is compiled for this version
        "UV_TOOL_DIR": f"{tmp_path}/tools",
        "UV_TOOL_BIN_DIR": f"{tmp_path}/bin",
    }
    if certificates := os.environ.get("SSL_CERT_FILE"):
        variables["REQUESTS_CA_BUNDLE"] = certificates
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    (tmp_path / "ward").mkdir()
    return tmp_path / "ward"


def start_options() -> str:
    return f"--temporary --port {free_ports(1)[0]} --console-port none --registry-port none"


def assert_starts_a_node(commands: str, directory: Path) -> None:
    (directory / "start.sh").write_text(commands)
    with closing(Terminal(directory)) as terminal:
        terminal.leave_running(
            f"env -u PYTHONPATH PATH='{os.environ['PATH']}' sh -e start.sh; echo Exit $?\n"
        )
        wait_until(lambda: re.search(r"is ready|Exit \d", terminal.output()), timeout_s=600)
        assert "is ready" in terminal.output()


@pytest.mark.parametrize("block", _BLOCKS, ids=lambda block: "-".join(block.split()[:2]))
def test_each_installer_installs_a_working_node(block: str, wheel: Path, project: Path) -> None:
    commands = block.replace("ottla start", f"ottla start {start_options()}")
    commands = re.sub(r"path/to/ottla|ottla-\S+\.whl", str(wheel), commands)
    commit = run("git rev-parse HEAD", ROOT).strip()
    commands = commands.replace("https://example.org/team/ottla.git@main", f"file://localhost{ROOT}@{commit}")
    assert_starts_a_node(commands, project)


def test_uvx_without_an_extra_prints_a_command_that_starts_the_node(wheel: Path, project: Path) -> None:
    error = run(f"! uvx --quiet --from '{wheel}' ottla start {start_options()} 2>&1", project)
    assert_starts_a_node(error[error.rindex("uvx --from") :], project)


@pytest.mark.parametrize("version", ["6.2.5", "7.0.1", "8.0.2"])
def test_the_plugin_loads_in_an_old_pytest(version: str, wheel: Path, project: Path) -> None:
    (project / "test_it.py").write_text("def test_it(): pass")
    command = f"uvx --with '{wheel}' pytest@{version} --assert=plain --streams-seeds 1"
    assert "1 passed" in run(command, project)
