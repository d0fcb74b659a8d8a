"""Simulations of nodes and clusters, including all seeds that have ever failed."""

import tomllib
from pathlib import Path

import pytest

from ottla.sim.worlds import (
    CLUSTER,
    CLUSTER_CHAIN,
    CONNECT,
    DISKS,
    NODE,
    NODE_CHAIN,
    PROGRAM,
    SECURITY,
    SHARES,
    STREAMS,
    SURROUNDINGS,
    TRANSACTIONS,
    Run,
)

pytestmark = pytest.mark.integration

_REGRESSIONS = tomllib.loads((Path(__file__).parent / "regressions.toml").read_text())
_SHORT_FORM = [
    (NODE, range(1, 4)),
    *((world, range(1, 2)) for world in (CLUSTER, DISKS, TRANSACTIONS, SECURITY, SHARES, STREAMS)),
    (SURROUNDINGS, range(1, 2)),
    *((PROGRAM, range(seed, seed + 1)) for seed in (16, 47, 13, 4, 25)),  # one of each kind
]
_LONG_FORM = [
    *((NODE, range(first, first + 10)) for first in range(1, 201, 10)),
    *((CLUSTER, range(first, first + 10)) for first in range(1, 151, 10)),
    *((DISKS, range(first, first + 10)) for first in range(1, 51, 10)),
    *((world, range(2, 11)) for world in (TRANSACTIONS, SECURITY, SHARES, CONNECT)),
    (STREAMS, range(1, 6)),
    (SURROUNDINGS, range(2, 21)),
    (NODE_CHAIN, range(1, 3)),
    (CLUSTER_CHAIN, range(3, 5)),
    *((PROGRAM, range(first, first + 10)) for first in range(1, 101, 10)),
]
_CHUNKS = [*_SHORT_FORM, *(pytest.param(*chunk, marks=pytest.mark.proof) for chunk in _LONG_FORM)]
_FAILED_BEFORE = [
    pytest.param(each["world"], each["seed"], marks=() if each["world"] == NODE else pytest.mark.proof)
    for each in _REGRESSIONS["failed"]
]


@pytest.fixture(autouse=True)
def _quiet(caplog: pytest.LogCaptureFixture) -> None:
    """Hide log messages: the injected faults cause many errors."""
    caplog.set_level("CRITICAL")


@pytest.mark.parametrize(("world", "seeds"), _CHUNKS, ids=str)
def test_simulations_keep_all_invariants(world: str, seeds: range) -> None:
    for seed in seeds:
        Run(world, seed).outcome()


@pytest.mark.parametrize(("world", "seed"), _FAILED_BEFORE)
def test_a_seed_that_has_failed_before_succeeds(world: str, seed: int) -> None:
    Run(world, seed).outcome()
