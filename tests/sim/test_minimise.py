"""Tests for reducing a failing simulation to the faults needed to reproduce it."""

from collections.abc import Sequence

import pytest

from tests.sim.scenarios.minimise import smallest


@pytest.mark.parametrize("needed", [set(), {7}, {1, 2}, {3, 11}, {2, 9, 16}, set(range(1, 17))])
def test_unnecessary_faults_are_removed(needed: set[int]) -> None:
    def still_fails(rest: Sequence[int]) -> bool:
        return needed <= set(rest)

    assert set(smallest(range(1, 17), still_fails)) == needed
