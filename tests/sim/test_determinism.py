"""A seed gives the same simulation in every process, with every hash seed and every Python version."""

import os
import shutil
import subprocess
import sys

import pytest

from tests.support.paths import ROOT

pytestmark = pytest.mark.integration

_SOURCE = ROOT / "src"
_SHORT_FORM = ("node 3",)
_RUNS = (*_SHORT_FORM, "node 12", "node 21", "cluster 4", "cluster 9", "security 3", "streams 2")
_OTHER_PYTHONS = ("python3.11", "python3.12", "python3.13", "python3.14")
_RUN = """
import logging, sys
from ottla.sim.worlds import Run

logging.disable()
for run in sys.argv[1:]:
    world, seed = run.split()
    print(Run(world, int(seed)).outcome().trace)
"""


@pytest.fixture(scope="module")
def traces() -> list[str]:
    return _traces(sys.executable, "0")


def _traces(python: str, hash_seed: str, runs: tuple[str, ...] = _RUNS) -> list[str]:
    environment = {**os.environ, "PYTHONHASHSEED": hash_seed, "PYTHONPATH": str(_SOURCE)}
    command = [python, "-c", _RUN, *runs]
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=True).stdout.split()


def _why_not(python: str) -> str | None:
    """Return why the node cannot run on this Python, or None if it can."""
    if shutil.which(python) is None:
        return "is not installed"
    environment = {**os.environ, "PYTHONPATH": str(_SOURCE)}
    command = [python, "-c", "import crc32c, cramjam, ottla.server.core.state_machine.maps"]
    ended = subprocess.run(command, env=environment, capture_output=True, text=True)
    if ended.returncode == 0:
        return None
    lines = ended.stderr.strip().splitlines()
    return lines[-1] if "Error" in lines[-1] else lines[0]


def test_two_processes_simulate_the_same() -> None:
    assert _traces(sys.executable, "0", _SHORT_FORM) == _traces(sys.executable, "4711", _SHORT_FORM)


@pytest.mark.slow
@pytest.mark.parametrize("hash_seed", ["1", "4711"])
def test_the_hash_seed_does_not_matter(hash_seed: str, traces: list[str]) -> None:
    assert _traces(sys.executable, hash_seed) == traces


@pytest.mark.slow
@pytest.mark.parametrize("python", _OTHER_PYTHONS)
def test_the_version_of_python_does_not_matter(python: str, traces: list[str]) -> None:
    reason = _why_not(python)
    if reason is not None:
        pytest.skip(f"{python}: {reason}")
    assert _traces(python, "0") == traces
