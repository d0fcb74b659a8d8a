"""A failing simulation is reduced to the faults that it needs."""

from collections.abc import Sequence

import pytest

from tests.sim.scenarios.minimise import smallest


@pytest.mark.parametrize("needed", [set(), {7}, {1, 2}, {3, 11}, {2, 9, 16}, set(range(1, 17))])
def test_faults_that_are_not_needed_are_left_out(needed: set[int]) -> None:
    def still_fails(rest: Sequence[int]) -> bool:
        return needed <= set(rest)

    assert set(smallest(range(1, 17), still_fails)) == needed
