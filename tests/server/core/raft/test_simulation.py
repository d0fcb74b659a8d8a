"""Random quorum histories with faults keep Raft's guarantees and recover once the faults stop."""

import pytest

from tests.server.core.raft.quorum_history import run_history
from tests.support.seeded import EFFORT, blocks

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("block", blocks(2, quick=1))
def test_histories_of_three_voters_keep_the_invariants(block: int) -> None:
    for seed in range(block * 20, block * 20 + 20):
        run_history(seed, 3, observers=seed % 2)


@pytest.mark.parametrize("block", blocks(2, quick=1))
def test_histories_of_five_voters_keep_the_invariants(block: int) -> None:
    for seed in range(block * 12, block * 12 + 12):
        run_history(1_000 + seed, 5)


@pytest.mark.parametrize("voters", [pytest.param(1, marks=pytest.mark.slow), 3])
def test_histories_with_changing_voters_keep_the_invariants(voters: int) -> None:
    for seed in range(2_000, 2_012):
        run_history(seed, voters, observers=2, dynamic=True)


@pytest.mark.slow
@pytest.mark.parametrize("block", range(2 * EFFORT))
def test_hundreds_of_histories_keep_the_invariants(block: int) -> None:
    for seed in range(10_000 + block * 100, 10_000 + block * 100 + 100):
        run_history(seed, 3, observers=seed % 3)
        run_history(seed, 5)
        run_history(seed, 1 + seed % 3, observers=2, dynamic=True)


def test_the_same_seed_produces_the_same_history() -> None:
    one, two = run_history(7, 3), run_history(7, 3)
    assert (one.steps, one.invariants.committed) == (two.steps, two.invariants.committed)
