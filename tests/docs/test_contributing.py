"""CONTRIBUTING.md's commands for finding bugs run."""

import re
import shlex
import subprocess
from pathlib import Path

import pytest

from tests.support.paths import ROOT

_SECTION = (ROOT / "CONTRIBUTING.md").read_text().partition("## Find bugs")[2].partition("\n## ")[0]
_COMMANDS = re.findall(r"^\| `(.+?)`", _SECTION, re.MULTILINE)
_SHORTEST_FORMS = {
    "make simulate SECONDS": ("--last 1 --seconds 1 --jobs 1", " 0 failed"),
    "make simulate ARGS='--cluster": ("--seconds 1 --picture {directory}/history.svg", "operations"),
    "make simulate ARGS='--world": ("--seeds 1 --jobs 1", " 0 failed"),
    "make chaos": ("--fault pause --seconds 0 --seed 1", "acknowledged"),
    "make endurance": ("--seconds 0 --round 0", "in each quarter of 4 rounds"),
    "make fuzz": ("--only broker:fetch:12: --frames 2 --seed 1", " 0 findings"),
    ".venv/bin/python -m bench.failover": ("restart --only ottla", "librdkafka: "),
}
"""By the start of a command: the arguments to add, and a part of the result."""
_NEED_A_PEER = ("make nightly",)


@pytest.mark.parametrize(
    "command", [command for command in _COMMANDS if not command.startswith(_NEED_A_PEER)]
)
def test_a_command_for_finding_bugs_prints_its_result(command: str, tmp_path: Path) -> None:
    [(arguments, result)] = [form for start, form in _SHORTEST_FORMS.items() if command.startswith(start)]
    arguments = arguments.format(directory=tmp_path)
    added = [f"ARGS+={arguments}"] if command.startswith("make") else arguments.split()
    # MAKEFLAGS would pass on the ARGS of `make integration`.
    words = ["env", "-u", "MAKEFLAGS", "-u", "ARGS", *shlex.split(command), *added]
    process = subprocess.run(words, cwd=ROOT, capture_output=True, text=True)
    assert result in process.stdout, process.stdout + process.stderr
    assert process.returncode == 0 or "GROWS" in process.stdout  # processes still grow in their first rounds
