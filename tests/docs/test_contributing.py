"""Tests for the walk-through and the bug-finding commands in CONTRIBUTING.md."""

import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.docs.page import blocks
from tests.support.paths import ROOT

_SECTION = (ROOT / "CONTRIBUTING.md").read_text().partition("## Find bugs")[2].partition("\n## ")[0]
_COMMANDS = re.findall(r"^\| `(.+?)`", _SECTION, re.MULTILINE)
_SHORTEST_FORMS = {
    "make simulate SECONDS": ("--last 1 --seconds 1 --jobs 1", " 0 failed"),
    "make simulate ARGS='--cluster": ("--seconds 1 --picture {directory}/history.svg", "operations"),
    "make simulate ARGS='--world": ("--seeds 1 --jobs 1", " 0 failed"),
    "make simulate ARGS='--backup": ("--seconds 1", "operations"),
    "make chaos": ("--fault pause --seconds 0 --seed 1", "acknowledged"),
    "make endurance": ("--seconds 0 --round 0", "in each quarter of 4 rounds"),
    "make fuzz": ("--only broker:fetch:12: --frames 2 --seed 1", " 0 findings"),
    ".venv/bin/python -m bench.failover": ("restart --only ottla", "librdkafka: "),
}
"""By the start of a command: the arguments to add, and a part of the result."""
_NEED_A_PEER = ("make nightly",)


@pytest.mark.slow
@pytest.mark.parametrize(
    "command", [command for command in _COMMANDS if not command.startswith(_NEED_A_PEER)]
)
def test_each_bug_finding_command_prints_its_result(command: str, tmp_path: Path) -> None:
    [(arguments, result)] = [form for start, form in _SHORTEST_FORMS.items() if command.startswith(start)]
    arguments = arguments.format(directory=tmp_path)
    added = [f"ARGS+={arguments}"] if command.startswith("make") else arguments.split()
    # MAKEFLAGS would pass on the ARGS of `make integration`.
    words = ["env", "-u", "MAKEFLAGS", "-u", "ARGS", *shlex.split(command), *added]
    process = subprocess.run(words, cwd=ROOT, capture_output=True, text=True)
    assert result in process.stdout, process.stdout + process.stderr
    assert process.returncode == 0 or "GROWS" in process.stdout  # processes still grow in their first rounds


def test_the_walkthrough_change_makes_its_failing_test_pass(tmp_path: Path) -> None:
    steps = list(blocks(ROOT / "CONTRIBUTING.md"))
    sink = Path(shutil.copy(ROOT / "src/ottla/connect/connectors/file_stream_sink.py", tmp_path))
    tests = (ROOT / "tests/connect/connectors/test_file_stream.py").read_text()
    tests = tests.replace("ottla.connect.connectors.file_stream_sink", "file_stream_sink")
    (tmp_path / "test_it.py").write_text(tests + steps[0].text)
    command = [sys.executable, "-m", "pytest", "-k", "prefix"]
    assert subprocess.run(command, cwd=tmp_path).returncode == pytest.ExitCode.TESTS_FAILED
    for lines in (step.text.splitlines(keepends=True) for step in steps if step.language == "diff"):
        before = "".join(line[1:] for line in lines if not line.startswith("+"))
        after = "".join(line[1:] for line in lines if not line.startswith("-"))
        sink.write_text(sink.read_text().replace(before, after))
    assert subprocess.run(command, cwd=tmp_path).returncode == pytest.ExitCode.OK
