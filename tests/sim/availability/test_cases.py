"""Each case has its right result. Some are races, so each has several seeds."""

import pytest

from tests.sim.availability.case import Case
from tests.sim.availability.cases import CASES
from tests.support.seeded import EFFORT

pytestmark = pytest.mark.integration


@pytest.mark.parametrize(
    ("case", "seed"),
    [
        pytest.param(
            case, seed, id=f"{case}-seed{seed}", marks=pytest.mark.slow if case.is_slow or seed > 1 else ()
        )
        for seed in range(1, 8 * EFFORT + 1)
        for case in CASES
    ],
)
def test_a_case_has_its_right_result(case: Case, seed: int) -> None:
    case.judge(seed)
