"""A log's producer state always equals a full replay of its batches (`producer_model.py`)."""

import pytest

from tests.server.core.log.producer_model import History
from tests.support.seeded import blocks

_SEEDS_PER_BLOCK = 10


@pytest.mark.parametrize("block", blocks(100, quick=10))
def test_the_producer_state_equals_a_full_replay_after_every_event(block: int) -> None:
    for seed in range(block * _SEEDS_PER_BLOCK, (block + 1) * _SEEDS_PER_BLOCK):
        History(seed).run()
