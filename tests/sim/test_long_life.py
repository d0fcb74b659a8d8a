"""Tests that each kind of reader survives a persistently failing key, and the expiry of everything that
brokers can expire."""

import pytest

from tests.sim.scenarios.scenario import Options
from tests.sim.scenarios.services.kinds import KINDS
from tests.sim.scenarios.services.long_life import LongLifeRun

pytestmark = pytest.mark.integration

_QUICK_SEEDS = (5, 8)
"""A consumer with transactions, and a sink."""


@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(seed, marks=[] if seed in _QUICK_SEEDS else pytest.mark.slow)
        for seed in range(len(KINDS))
    ],
)
def test_a_reader_handles_healthy_records_once_and_promptly(seed: int) -> None:
    LongLifeRun(seed, Options(seconds=300)).run()
