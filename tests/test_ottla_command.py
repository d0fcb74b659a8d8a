"""Tests that suggested commands work in a shell."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from ottla.ottla_command import ottla_command, tool_command
from tests.support.paths import ROOT


@pytest.mark.parametrize("folder", ["", "bin", "docs", "src/ottla/cli"])
def test_a_suggested_command_runs_in_the_current_directory(
    folder: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(ROOT / folder)
    done = subprocess.run(ottla_command("help"), shell=True, capture_output=True, text=True)
    assert "Usage: " in done.stdout, done.stderr


def test_a_command_on_the_path_is_suggested_by_name(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(ROOT / "bin"), prepend=os.pathsep)
    assert ottla_command("topics", "two words") == "ottla topics 'two words'"


def test_a_checkout_suggests_the_bin_script_for_a_tool(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(ROOT)
    assert tool_command("features", "describe") == "bin/kafka-features.sh describe"


@pytest.fixture(scope="module")
def installed(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder like that of `pip install`: the package without Kafka's scripts, and the program `ottla`."""
    folder = tmp_path_factory.mktemp("installed")
    (folder / "site-packages").mkdir()
    (folder / "site-packages/ottla").symlink_to(ROOT / "src/ottla")
    (folder / "scripts").mkdir()
    (folder / "scripts/ottla").symlink_to(sys.executable)  # executable even in a `noexec` directory
    return folder


def output(installed: Path, *arguments: str, path: str = "scripts") -> str:
    """Run Python without other packages, with the folder `path` of the installation as PATH."""
    environment = {"PYTHONPATH": str(installed / "site-packages"), "PATH": str(installed / path)}
    done = subprocess.run(
        [sys.executable, "-S", *arguments], env=environment, capture_output=True, text=True, timeout=30
    )
    return done.stdout + done.stderr


def test_an_installed_package_suggests_the_ottla_subcommand_for_a_tool(installed: Path) -> None:
    code = "from ottla.ottla_command import tool_command; print(tool_command('features', 'describe'))"
    assert output(installed, "-c", code) == "ottla features describe\n"
    assert output(installed, "-c", code, path="elsewhere").endswith(" -m ottla features describe\n")


def test_an_installed_package_suggests_pip_for_a_missing_dependency(installed: Path) -> None:
    text = output(installed, "-m", "ottla", "start", "--temporary", "--port", "0")
    assert text.endswith(" 'ottla[server]'\n")


@pytest.mark.parametrize(
    ("code", "ending"),
    [
        (
            "from ottla.cli.main import run; run(['tail', 'a b'])",
            "uvx --from 'ottla[server]' ottla tail 'a b'",
        ),
        ("from ottla.extras import *; print(install_advice('tracing'))", "--with 'ottla[tracing]'"),
        ("from ottla.ottla_command import *; print(ottla_command('status'))", " -m ottla status"),
    ],
)
def test_advice_under_uvx_works_outside_its_temporary_environment(
    installed: Path, code: str, ending: str, tmp_path: Path
) -> None:
    (tmp_path / "CACHEDIR.TAG").touch()
    prefix = str(tmp_path / "archive-v0/abc")
    assert output(installed, "-c", f"import sys; sys.prefix = {prefix!r}; {code}").endswith(f"{ending}\n")


def test_a_suggested_command_avoids_the_temporary_uv_run_interpreter(installed: Path, tmp_path: Path) -> None:
    (tmp_path / "CACHEDIR.TAG").touch()
    prefix = str(tmp_path / "builds-v0/.tmpabc")
    code = "from ottla.ottla_command import *; print(ottla_command('status'))"
    assert output(installed, "-c", f"import sys; sys.prefix = {prefix!r}; {code}") == "ottla status\n"


@pytest.mark.parametrize("name", ["a\nb", "\x1b[2J'\\n$HOME", "é\x85\u202e1"])
def test_control_characters_in_an_argument_are_escaped_and_survive_the_shell(name: str) -> None:
    line = ottla_command(name)
    done = subprocess.run(["bash", "-c", f'set -- {line}; printf %s "${{@: -1}}"'], capture_output=True)
    assert (line.isprintable(), done.stdout.decode()) == (True, name)
