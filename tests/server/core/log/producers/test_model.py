"""Tests that a log's producer state always matches a full replay of its batches (`producer_model.py`)."""

import pytest

from ottla.server.core.log.files.read_ahead import ReadSteps
from ottla.server.core.log.producers.copies import ProducerCopies
from ottla.server.core.log.producers.producer_log import ProducerLog
from ottla.server.core.log.producers.replay import SegmentReplay
from ottla.server.core.log.producers.state import ProducerState
from ottla.server.core.log.producers.unreplicated_transactions import UnreplicatedTransactions
from ottla.server.core.log.truncation import Truncation
from tests.server.core.log.producer_model import ABORTS, PRODUCERS, STABLE_OFFSET, History
from tests.support.seeded import PlantedBug, blocks

_SEEDS_PER_BLOCK = 10


@pytest.mark.parametrize("block", blocks(100, quick=10))
def test_the_producer_state_equals_a_full_replay_after_every_event(block: int) -> None:
    for seed in range(block * _SEEDS_PER_BLOCK, (block + 1) * _SEEDS_PER_BLOCK):
        History(seed).run()


def the_replay_is_skipped_when_all_producers_have_expired(patch: pytest.MonkeyPatch) -> None:
    steps = Truncation.steps

    def skipping_steps(self: Truncation) -> ReadSteps:
        with pytest.MonkeyPatch.context() as replay_patch:
            if not self._current.state.producers:
                replay_patch.setattr(SegmentReplay, "steps", lambda *_: iter(()))
            yield from steps(self)

    patch.setattr(Truncation, "steps", skipping_steps)


def copies_survive_a_truncation(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(ProducerCopies, "truncate_to", lambda self, offset: None)


def copies_survive_emptying_the_log(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(ProducerCopies, "clear", lambda self: None)


def a_copy_is_labelled_with_the_high_watermark(patch: pytest.MonkeyPatch) -> None:
    def take_copy(self: ProducerLog) -> None:
        committed = self.state.unreplicated.high_watermark
        self.copies.update(self.state.producers, committed, committed)

    patch.setattr(ProducerLog, "take_copy", take_copy)


def a_truncation_forgets_unreplicated_transactions(patch: pytest.MonkeyPatch) -> None:
    truncate_to = UnreplicatedTransactions.truncate_to
    patch.setattr(UnreplicatedTransactions, "truncate_to", lambda self, offset: truncate_to(self, 0))


def the_index_ignores_other_open_transactions(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(ProducerState, "stable_offset_after", lambda self, completed: completed.last_offset + 1)


@pytest.mark.interpreted
@pytest.mark.integration
@pytest.mark.parametrize(
    "bug",
    [
        PlantedBug(the_replay_is_skipped_when_all_producers_have_expired, PRODUCERS, 0),
        PlantedBug(copies_survive_a_truncation, PRODUCERS, 0),
        PlantedBug(copies_survive_emptying_the_log, PRODUCERS, 0),
        PlantedBug(a_copy_is_labelled_with_the_high_watermark, PRODUCERS, 0),
        PlantedBug(a_truncation_forgets_unreplicated_transactions, STABLE_OFFSET, 0),
        PlantedBug(the_index_ignores_other_open_transactions, ABORTS, 0),
    ],
    ids=str,
)
def test_random_histories_catch_a_planted_bug(bug: PlantedBug) -> None:
    assert bug.is_found(lambda seed: History(seed).run())
