"""Runs node and cluster simulations, including seeds that have failed before."""

import tomllib
from pathlib import Path

import pytest

from ottla.sim.invariants import Violation
from tests.sim.scenarios.services.kinds import KINDS
from tests.sim.scenarios.worlds import (
    BACKUP,
    CLUSTER,
    CONNECT,
    DISKS,
    DOWNTIMES,
    NODE,
    PIPELINE,
    PROGRAM,
    REQUESTS,
    SECURITY,
    SERVICE,
    SHARES,
    SLOW_STEPS,
    STREAMS,
    SURROUNDINGS,
    TIERS,
    TRANSACTIONS,
    WORLDS,
    Run,
)
from tests.support.seeded import EFFORT

pytestmark = pytest.mark.integration

_REGRESSIONS = tomllib.loads((Path(__file__).parent / "regressions.toml").read_text())
_FAILED_BEFORE = [(failed["world"], failed["seed"]) for failed in _REGRESSIONS["failed"]]
_SHORT_FORM = [
    *((NODE, seed) for seed in (1, 2, 3)),
    *(
        (world, 1)
        for world in (CLUSTER, DISKS, TRANSACTIONS, SECURITY, SHARES, STREAMS, SURROUNDINGS, CONNECT)
    ),
    (BACKUP, 2),
    *((DOWNTIMES, seed) for seed in (1, 2, 3)),
    (SLOW_STEPS, 4),
    (TIERS, 1),
    *((REQUESTS, seed) for seed in range(1, 1 + len(KINDS))),
    *((PROGRAM, seed) for seed in (16, 47, 13, 4, 25)),  # one of each kind
    *((SERVICE, seed) for seed in range(1, 1 + len(KINDS))),  # one of each kind
    *((PIPELINE, seed) for seed in (3, 6, 12, 14, 17, 18)),  # a share group, Streams, a sink, and `latest`
]
_SEED_COUNTS = dict.fromkeys(WORLDS, 2) | {NODE: 15, CLUSTER: 8, PROGRAM: 10, SERVICE: 4 * len(KINDS)}
_SEED_COUNTS[SLOW_STEPS] = 30
_SEED_COUNTS[DOWNTIMES] = 24
_SEED_COUNTS[PIPELINE] = 2 * len(KINDS)
_SEED_COUNTS[REQUESTS] = 2 * len(KINDS)
_LONG_FORM = [
    pytest.param(world, seed, marks=pytest.mark.slow)
    for world, count in _SEED_COUNTS.items()
    for seed in range(1, count * EFFORT + 1)
    if (world, seed) not in _SHORT_FORM + _FAILED_BEFORE
]


@pytest.fixture(autouse=True)
def _quiet(caplog: pytest.LogCaptureFixture) -> None:
    """Hide log messages: the injected faults cause many errors."""
    caplog.set_level("CRITICAL")


@pytest.mark.parametrize(("world", "seed"), [*_SHORT_FORM, *_LONG_FORM])
def test_all_invariants_hold_in_simulations(world: str, seed: int) -> None:
    _simulate(Run(world, seed))


@pytest.mark.slow
@pytest.mark.parametrize(("world", "seed"), _FAILED_BEFORE)
def test_a_previously_failing_seed_passes(world: str, seed: int) -> None:
    _simulate(Run(world, seed))


def _simulate(run: Run) -> None:
    try:
        run.outcome()
    except Violation as violation:
        violation.add_note(f"To repeat it: {run.replay}")
        raise
