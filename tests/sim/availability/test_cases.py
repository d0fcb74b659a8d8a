"""Tests that each availability case has the expected outcome. Cases that involve races run with more
seeds."""

import pytest

from tests.sim.availability.case import Case
from tests.sim.availability.cases import CASES
from tests.support.seeded import EFFORT

pytestmark = pytest.mark.integration

_RACES = (1, 5)
"""The numbers of the cases whose course depends most on the seed."""


@pytest.mark.parametrize(
    ("case", "seed"),
    [
        pytest.param(
            case, seed, id=f"{case}-seed{seed}", marks=pytest.mark.slow if case.is_slow or seed > 1 else ()
        )
        for case in CASES
        for seed in range(1, (8 if case.number in _RACES else 2) * EFFORT + 1)
    ],
)
def test_each_case_has_the_expected_outcome(case: Case, seed: int) -> None:
    case.judge(seed)
