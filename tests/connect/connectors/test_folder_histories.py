"""Tests that moving finished files loses nothing, whenever files change and wherever the task is killed."""

from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from ottla.connect.connectors.folder.mover import Mover
from ottla.connect.connectors.folder.source import FolderSource
from ottla.connect.connectors.folder.tracker import Tracker
from ottla.connect.core.submitted_records import SubmittedRecords
from tests.connect.connectors.folder_history import (
    ALL_MOVED,
    NO_EARLY_MOVE,
    NO_LOST_FILE,
    NO_LOST_ROW,
    STEPS,
    History,
)
from tests.support.seeded import PlantedBug, blocks

pytestmark = pytest.mark.integration
_SEEDS_PER_BLOCK = 25


def run(seed: int, log: pytest.LogCaptureFixture, *, is_exactly_once: bool) -> set[str]:
    """Run one history, and return the steps at which it killed the task."""
    log.clear()
    with TemporaryDirectory() as folder:
        history = History(seed, Path(folder), log, is_exactly_once=is_exactly_once)
        try:
            history.run()
        except Exception as error:
            error.add_note(f"The seed is {seed}.")
            raise
    return history.killed_at


@pytest.mark.parametrize("is_exactly_once", [False, True], ids=["at least once", "exactly once"])
@pytest.mark.parametrize("block", blocks(40, quick=1))
def test_no_history_loses_a_row_or_a_file(
    block: int, is_exactly_once: bool, caplog: pytest.LogCaptureFixture
) -> None:
    killed_at = set[str]()
    for seed in range(block * _SEEDS_PER_BLOCK, (block + 1) * _SEEDS_PER_BLOCK):
        killed_at |= run(seed, caplog, is_exactly_once=is_exactly_once)

    assert block > 0 or killed_at == STEPS


def move_before_the_offset_is_stored(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(SubmittedRecords, "stored_offset", SubmittedRecords.offset)


def move_without_waiting(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(FolderSource, "_has_waited", lambda *_: True)


def skip_the_check_after_renaming(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Mover, "_is_intact", lambda *_: True)


def skip_recovery(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Mover, "recover", lambda *_: False)


def trust_any_target_at_startup(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Mover, "recover", lambda mover, file: mover._target(file).exists())


def remember_moved_files(patch: pytest.MonkeyPatch) -> None:
    move = Mover.move
    patch.setattr(Mover, "move", lambda mover, files: move(mover, files) & set())


def put_back_by_renaming(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(
        Mover, "_put_back", lambda mover, file: mover._target(file).replace(mover._folder / file.name)
    )


def store_no_offset_after_skipped_lines(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Tracker, "mark_changed", lambda *_: None)


@pytest.mark.parametrize(
    "bug",
    [
        PlantedBug(move_before_the_offset_is_stored, NO_EARLY_MOVE, 0),
        PlantedBug(move_without_waiting, NO_EARLY_MOVE, 0),
        PlantedBug(skip_the_check_after_renaming, NO_LOST_ROW, 0),
        PlantedBug(skip_recovery, NO_LOST_ROW, 0),
        PlantedBug(trust_any_target_at_startup, NO_LOST_ROW, 0),
        PlantedBug(remember_moved_files, NO_LOST_ROW, 0),
        PlantedBug(put_back_by_renaming, NO_LOST_FILE, 0),
        PlantedBug(store_no_offset_after_skipped_lines, ALL_MOVED, 0),
    ],
    ids=str,
)
def test_the_histories_find_a_planted_bug(bug: PlantedBug, caplog: pytest.LogCaptureFixture) -> None:
    assert bug.is_found(lambda seed: run(seed, caplog, is_exactly_once=True))
