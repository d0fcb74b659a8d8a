"""Tests that the group invariants hold in random histories."""

import pytest

from tests.server.core.groups.group_history import History
from tests.support.seeded import blocks

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("block", blocks(10, quick=3))
def test_invariants_hold_in_random_histories(block: int) -> None:
    joined = stable = 0
    for seed in range(block * 12, block * 12 + 12):
        history = History(seed)
        try:
            history.run(steps=120)
        except AssertionError as broken:
            raise AssertionError(f"seed {seed}: {broken}") from broken
        joined += history.joined
        stable += history.stable
    assert joined > 100, "the histories have enough joins"
    assert stable > 50, "the histories have enough stable groups"
