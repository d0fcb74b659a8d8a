"""Simulations of nodes and clusters, including all seeds that have ever failed."""

import tomllib
from pathlib import Path

import pytest

from ottla.sim.worlds import (
    CLUSTER,
    CLUSTER_CHAIN,
    NODE,
    NODE_CHAIN,
    SECURITY,
    SHARES,
    STREAMS,
    TRANSACTIONS,
    Run,
)

pytestmark = pytest.mark.integration

_REGRESSIONS = tomllib.loads((Path(__file__).parent / "regressions.toml").read_text())
_CHUNKS = [
    *((NODE, range(first, first + 20)) for first in range(1, 101, 20)),
    *((CLUSTER, range(first, first + 10)) for first in range(1, 21, 10)),
    (TRANSACTIONS, range(1, 11)),
    (SECURITY, range(1, 11)),
    (STREAMS, range(1, 6)),
    (SHARES, range(1, 11)),
    (NODE_CHAIN, range(1, 3)),
    (CLUSTER_CHAIN, range(3, 5)),
    *(pytest.param(NODE, range(first, first + 20), marks=pytest.mark.proof) for first in range(101, 201, 20)),
    *(
        pytest.param(CLUSTER, range(first, first + 10), marks=pytest.mark.proof)
        for first in range(21, 151, 10)
    ),
]


@pytest.fixture(autouse=True)
def _quiet(caplog: pytest.LogCaptureFixture) -> None:
    """Hide log messages: the injected faults cause many errors."""
    caplog.set_level("CRITICAL")


@pytest.mark.parametrize(("world", "seeds"), _CHUNKS, ids=str)
def test_simulations_keep_all_invariants(world: str, seeds: range) -> None:
    for seed in seeds:
        Run(world, seed).outcome()


@pytest.mark.parametrize(
    ("world", "seed"), [(each["world"], each["seed"]) for each in _REGRESSIONS["failed"]]
)
def test_a_seed_that_has_failed_before_succeeds(world: str, seed: int) -> None:
    Run(world, seed).outcome()
