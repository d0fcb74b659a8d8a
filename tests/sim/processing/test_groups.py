"""Runs generated histories of consumer groups. `judge.py` has the promises, and `plan.py` the mixes."""

import pytest

from tests.sim.processing.history import History
from tests.sim.processing.plan import plan_of
from tests.support.seeded import blocks

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("seed", blocks(200, quick=16))
def test_process_keeps_its_promises_in_a_group(seed: int, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("CRITICAL")  # the handler's errors are intended
    plan = plan_of(seed)
    try:
        History(seed, plan).run()
    except Exception as error:
        error.add_note(str(plan))
        raise
