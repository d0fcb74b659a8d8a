"""Tests that a seed produces the same simulation in every process, with any hash seed and Python version."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.sim.scenarios.worlds import WORLDS
from tests.support.paths import ROOT

pytestmark = pytest.mark.integration

_SOURCE = ROOT / "src"
_RUNS = ("node 3", "node 12", "cluster 9", "security 3", "streams 2")
_KINDS = (*WORLDS, "diagnosis")
"""A diagnosis includes a case of `tests/sim/availability`."""
_PYTHONS = ("python3.11", "python3.12", "python3.13", "python3.14")
_RUN = """
import logging, sys
from tests.sim.scenarios.worlds import Run

logging.disable()
for run in sys.argv[1:]:
    world, seed = run.split()
    if world == "diagnosis":  # only these modules need pytest, which the other Pythons lack
        from tests.sim.availability.cases import CASES
        from tests.sim.diagnosis.judge import judge

        print(judge(CASES[0], int(seed)))
    else:
        print(Run(world, int(seed)).outcome().trace)
"""


@pytest.fixture(scope="module")
def traces() -> list[str]:
    return _traces(sys.executable, "0")


def _traces(python: str, hash_seed: str, runs: tuple[str, ...] = _RUNS) -> list[str]:
    environment = {**os.environ, "PYTHONHASHSEED": hash_seed, "PYTHONPATH": str(_SOURCE), "OTTLA_WIDE": ""}
    command = [python, "-c", _RUN, *runs]
    return subprocess.check_output(command, cwd=ROOT, env=environment, text=True).split()


@pytest.mark.parametrize(
    "kind", [pytest.param(kind, marks=() if kind == "node" else pytest.mark.slow) for kind in _KINDS]
)
def test_two_processes_produce_identical_traces(kind: str) -> None:
    runs = (f"{kind} 3",)
    assert _traces(sys.executable, "0", runs) == _traces(sys.executable, "4711", runs)


@pytest.mark.slow
def test_the_order_of_a_share_consumers_fetches_does_not_depend_on_the_hash_seed() -> None:
    runs = ("shares 12",)
    assert _traces(sys.executable, "1", runs) == _traces(sys.executable, "2", runs)


@pytest.mark.slow
@pytest.mark.parametrize("python", [pytest.param(name, marks=pytest.mark.needs(name)) for name in _PYTHONS])
def test_traces_do_not_depend_on_the_python_version_or_hash_seed(
    python: str, traces: list[str], tmp_path: Path
) -> None:
    command = [python, "-m", "tools.environment", "run", f"--into={tmp_path}"]
    subprocess.run(command, cwd=ROOT, env=os.environ | {"PYTHONPATH": str(_SOURCE)}, check=True)
    assert _traces(f"{tmp_path}/bin/python", hash_seed=python[-2:]) == traces
