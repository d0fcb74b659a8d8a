"""Tests for the `ottla` entry point: version, help and unknown commands."""

import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from ottla import KAFKA_VERSION, __version__
from ottla.cli.catalogue import OWN_MODULES
from ottla.cli.main import run
from tests.support.nodes.start_command import environment, properties
from tests.support.paths import ROOT

LAUNCHER = ROOT / "bin/ottla"


def test_the_version_is_printed(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["--version"]) == 0
    assert "(Ottla " in capsys.readouterr().out


@pytest.mark.parametrize(("typed", "meant"), [("topic", "topics"), ("consumer-group", "consumer-groups")])
def test_a_misspelled_command_gets_a_suggestion(
    typed: str, meant: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run([typed]) == 2
    assert f"{meant}?" in capsys.readouterr().err


@pytest.mark.parametrize("word", ["cluster", "doctor", "explain"])
def test_diagnostic_synonyms_suggest_the_status_command(
    word: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run([word, "localhost:9092"]) == 2
    assert "ottla status?" in capsys.readouterr().err


def test_consume_suggests_the_tail_command(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["consume", "vitals"]) == 2
    assert "ottla tail?" in capsys.readouterr().err


def test_the_help_omits_container_only_commands(capsys: pytest.CaptureFixture[str]) -> None:
    run(["--help"])
    listed = {line.split()[0] for line in capsys.readouterr().out.splitlines() if line}
    assert listed & {"status", "container", "health"} == {"status"}


def test_the_help_fits_on_one_screen(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["--help"]) == 0
    assert len(capsys.readouterr().out.splitlines()) <= 45


def test_every_command_module_is_in_the_catalogue() -> None:
    modules = (ROOT / "src/ottla/cli/commands").glob("[a-z]*")
    assert {module.stem.replace("_", "-") for module in modules} == set(OWN_MODULES)


@pytest.mark.parametrize("name", OWN_MODULES)
def test_each_command_has_a_help_text(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["help", name]) == 0
    assert f"ottla {name} [" in capsys.readouterr().out


@pytest.mark.parametrize(
    "line",
    [
        *(f"{name} --nonsense" for name in OWN_MODULES),
        "start --port many",
        "start --port",
        "start --nodes=0",
        "start one two",
        "start --temporary --dir x",
        "start --override nonsense",
        "start --metrics-port=0",
        "status here",
        "status group --json",
        "tail t --offset=0 --from-beginning",
        "container nonsense",
    ],
)
def test_a_usage_error_exits_with_2(line: str) -> None:
    assert run(line.split()) == 2


def test_a_value_may_follow_an_equals_sign(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["status", "--bootstrap-server=127.0.0.1:1"]) == 1
    assert "no  " in capsys.readouterr().out


def test_a_kafka_tool_imports_neither_click_nor_rich() -> None:
    command = [sys.executable, "-v", "-m", "ottla", "topics", "--list"]
    imports = subprocess.run(command, cwd=ROOT / "src", capture_output=True, text=True).stderr
    assert "import 'ottla.cli.kafka.topics.main'" in imports
    assert "import 'click'" not in imports
    assert "import 'rich'" not in imports


def test_a_closed_pipe_is_not_an_error() -> None:
    done = subprocess.run(
        ["bash", "-c", '"$0" --help | true; exit ${PIPESTATUS[0]}', LAUNCHER],
        capture_output=True,
        text=True,
    )
    assert (done.returncode, done.stderr) == (0, "")


def test_a_closed_pipe_does_not_hide_a_failure(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "ottla", "storage", "info", "--config", str(properties(tmp_path))]
    reader, writer = os.pipe()
    os.close(reader)
    with os.fdopen(writer, "w") as pipe:
        done = subprocess.run(command, stdout=pipe, stderr=subprocess.PIPE, env=environment())
    assert (done.returncode, done.stderr) == (1, b"")


def test_a_missing_package_is_reported_with_its_install_command() -> None:
    without_packages = [sys.executable, "-S", "-m", "ottla", "start", "--temporary", "--port", "0"]
    source = str(LAUNCHER.parents[1] / "src")
    done = subprocess.run(
        without_packages, env={**os.environ, "PYTHONPATH": source}, capture_output=True, text=True, timeout=30
    )
    assert done.returncode == 1
    assert done.stderr.startswith("ottla: The Python package ")
    assert done.stderr.endswith(f"make -C {shlex.quote(str(LAUNCHER.parents[1]))} .venv/run\n")
    assert "Traceback" not in done.stderr


def test_the_launcher_imports_nothing_from_the_current_directory(tmp_path: Path) -> None:
    for name in ("http", "ottla"):
        (tmp_path / f"{name}.py").write_text("raise SystemExit(3)")
    assert subprocess.run([LAUNCHER, "--version"], cwd=tmp_path, capture_output=True).returncode == 0


@pytest.mark.needs("git")
def test_the_version_names_the_commit_only_in_a_checkout(tmp_path: Path) -> None:
    shutil.copytree(ROOT / "bin", tmp_path / "ottla/bin")
    (tmp_path / "ottla/src").symlink_to(ROOT / "src")

    def commit_in(directory: Path) -> str:
        git = ["git", "-C", str(directory), "-c", "user.name=Ottla", "-c", "user.email=ottla@example.org"]
        subprocess.run([*git, "init", "--quiet"], check=True)
        subprocess.run([*git, "commit", "--quiet", "--allow-empty", "--no-gpg-sign", "-m", "."], check=True)
        return subprocess.check_output([*git, "rev-parse", "--short", "HEAD"], text=True).strip()

    def version(**variables: str) -> str:
        command = [sys.executable, "-m", "ottla", "--version"]
        variables = environment(PYTHONPATH=str(tmp_path / "ottla/src"), **variables)
        return subprocess.check_output(command, env=variables, cwd=tmp_path, text=True)

    without_commit = f"{KAFKA_VERSION} (Ottla {__version__})\n"
    commit_in(tmp_path)  # a user's project, which contains a copy of Ottla
    assert version() == without_commit

    commit = commit_in(tmp_path / "ottla")
    assert version() == f"{KAFKA_VERSION} (Ottla {__version__}, commit {commit})\n"
    assert version(PATH="") == without_commit
