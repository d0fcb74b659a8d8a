"""Tests that compare random share group histories against a reference model with one entry per record."""

import pytest

from ottla.server.core.shares import runs
from ottla.server.core.shares.record_state import RecordState
from ottla.server.core.shares.share_partition import SharePartition
from tests.server.core.shares.delivery import DeliveryHistory
from tests.support.seeded import PlantedBug


def _run(seed: int) -> None:
    DeliveryHistory(seed).run()


@pytest.mark.parametrize("seed", range(25))
def test_each_record_is_redelivered_until_it_reaches_a_final_state(seed: int) -> None:
    _run(seed)


def deliver_for_ever(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(SharePartition, "_release", lambda self, run: run._replace(state=RecordState.AVAILABLE))


def finish_before_storing(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(runs.Run, "is_finished", property(lambda run: run.state in (2, 4)))


def extend_without_limit(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(SharePartition, "_room", 1000)


def forget_failed_writes(patch: pytest.MonkeyPatch) -> None:
    finish = SharePartition.finish_write
    replacement = lambda self, write_id, is_stored: finish(self, write_id, is_stored=True)  # noqa: E731
    patch.setattr(SharePartition, "finish_write", replacement)


@pytest.mark.parametrize(
    "bug",
    [
        PlantedBug(deliver_for_ever, "a finished record is not delivered again", 0),
        PlantedBug(finish_before_storing, "held records are in the window", 0),
        PlantedBug(extend_without_limit, "the window is limited", 0),
        PlantedBug(forget_failed_writes, "one member has a record at a time", 0),
    ],
    ids=str,
)
def test_random_histories_catch_a_planted_bug(bug: PlantedBug) -> None:
    assert bug.is_found(_run)
