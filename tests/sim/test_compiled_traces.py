"""Tests that a simulation does exactly the same with the compiled modules as when they are interpreted."""

import json
import os
import subprocess
import sys

import pytest

from tests.sim.observations import Observations
from tests.sim.scenarios.worlds import CLUSTER, NODE, PROGRAM, WORLDS
from tests.support.interpreted import needs_compiled
from tests.support.paths import ROOT
from tests.support.seeded import EFFORT

pytestmark = [pytest.mark.integration, needs_compiled]

_SHORT_FORM = [(NODE, 1), (CLUSTER, 1), (PROGRAM, 4)]
_LONG_FORM = [
    pytest.param(world, seed, marks=pytest.mark.slow)
    for seed in range(1, 2 * EFFORT + 1)
    for world in WORLDS
    if (world, seed) not in _SHORT_FORM
]
_PROGRAM = """
import logging
from ottla.protocol.records import record_encoding, record_scan
from tests.sim.observations import main

assert record_scan.__file__.endswith({suffix!r}), "the process runs the form that it should"
{plant}
main()
"""
_IN_THE_RECORDS = "record_encoding._ATTRIBUTES = b'\\1'"
_ONLY_IN_THE_LOG = """
length = record_scan._length
record_scan._length = lambda size: logging.getLogger("kafka").info("planted") or length(size)
"""


def observed(world: str, seed: int, plant: str = "", *, is_compiled: bool) -> Observations:
    """Run a simulation in a new process, after the code `plant`."""
    program = _PROGRAM.format(suffix=".so" if is_compiled else ".py", plant=plant)
    environment = os.environ | {"OTTLA_INTERPRETED": "" if is_compiled else "1"}
    output = subprocess.check_output(
        [sys.executable, "-c", program, world, str(seed)], cwd=ROOT, env=environment
    )
    return Observations(*json.loads(output))


@pytest.mark.parametrize(("world", "seed"), [*_SHORT_FORM, *_LONG_FORM])
def test_both_forms_do_exactly_the_same(world: str, seed: int) -> None:
    compiled = observed(world, seed, is_compiled=True)
    interpreted = observed(world, seed, is_compiled=False)

    assert compiled.log == interpreted.log
    assert compiled.requests == interpreted.requests
    assert compiled.trace == interpreted.trace


@pytest.mark.parametrize(
    ("plant", "difference"), [(_IN_THE_RECORDS, "trace"), (_ONLY_IN_THE_LOG, "log")], ids=["trace", "log"]
)
def test_a_planted_difference_is_caught(plant: str, difference: str) -> None:
    """Compiled code ignores a patch of its own constants and functions, so it changes only one form."""
    compiled = observed(NODE, 1, plant, is_compiled=True)
    interpreted = observed(NODE, 1, plant, is_compiled=False)

    differences = [name for name in ("trace", "log") if getattr(compiled, name) != getattr(interpreted, name)]
    assert differences == [difference]
