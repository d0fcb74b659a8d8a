"""Tests that every row arrives whole and in order, or the task stops, however files change."""

from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from ottla.connect.connectors.folder.delivery import Delivery
from ottla.connect.connectors.folder.file_queue import FileQueue
from ottla.connect.connectors.folder.losses import Losses
from ottla.connect.connectors.folder.tracked_file import TrackedFile
from ottla.connect.connectors.folder.tracker import Tracker
from ottla.connect.connectors.folder.waiting import Waiting
from ottla.connect.core.submitted_records import SubmittedRecords
from tests.connect.connectors.folder.history import (
    IN_ORDER,
    NO_DUPLICATE,
    NO_EARLY_MOVE,
    NO_LOST_ROW,
    STEPS,
    WHOLE_ROWS,
    Habit,
    History,
)
from tests.support.seeded import PlantedBug, blocks

pytestmark = pytest.mark.integration
_SEEDS_PER_BLOCK = 15
_UPLOADS = Habit("uploads", 60_000)
_QUEUE = Habit("uploads", 60_000, is_queue=True)
_EVENTS = {
    Habit("renames", 0): set(),
    _UPLOADS: {"loss"},
    Habit("logs", -1): set(),
    Habit("renames", 0, is_queue=True): STEPS,
    _QUEUE: {"loss"},
    Habit("renames", None): {"choice"},
    Habit("uploads", None): {"choice"},
    Habit("logs", None): {"choice"},
}
"""The habits, and the events that the first seeds must reach."""


def run(seed: int, habit: Habit, *, is_exactly_once: bool = True) -> set[str]:
    with TemporaryDirectory() as folder:
        history = History(seed, Path(folder), habit, is_exactly_once=is_exactly_once)
        try:
            history.run()
        except Exception as error:
            error.add_note(f"The seed is {seed}.")
            raise
    return history.events


@pytest.mark.parametrize("is_exactly_once", [False, True], ids=["at least once", "exactly once"])
@pytest.mark.parametrize("habit", _EVENTS, ids=lambda habit: "-".join(map(str, habit)))
@pytest.mark.parametrize("block", blocks(10, quick=1))
def test_every_row_arrives_whole_and_in_order_or_the_task_stops(
    block: int, habit: Habit, is_exactly_once: bool
) -> None:
    events = set[str]()
    for seed in range(block * _SEEDS_PER_BLOCK, (block + 1) * _SEEDS_PER_BLOCK):
        events |= run(seed, habit, is_exactly_once=is_exactly_once)

    assert block > 0 or events >= _EVENTS[habit]


def read_without_waiting(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Waiting, "is_complete", lambda *_: True)


def let_newer_files_overtake(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(
        Delivery, "_make_all_wait", lambda delivery, _: delivery._hold([delivery._unread.popleft()])
    )


def keep_quiet_about_a_loss(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Losses, "add", lambda *_: None)


def forget_what_waits_at_a_restart(patch: pytest.MonkeyPatch) -> None:
    from_offset = TrackedFile.from_offset

    def without_held(partition, offset, folder) -> TrackedFile:
        return from_offset(partition, {key: offset[key] for key in offset.keys() - {"held"}}, folder)

    patch.setattr(TrackedFile, "from_offset", without_held)


def take_every_repeat_for_a_rename(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Tracker, "_is_renamed", lambda *_: True)


def never_follow_a_rename(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Tracker, "_is_renamed", lambda *_: False)


def read_a_repeated_upload_at_once(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Tracker, "_may_be_upload", lambda *_: False)


def move_before_the_offset_is_stored(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(SubmittedRecords, "stored_offset", SubmittedRecords.offset)


def skip_recovery(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(FileQueue, "recover", lambda *_: [])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("bug", "habit"),
    [
        (PlantedBug(read_without_waiting, WHOLE_ROWS, 0), _UPLOADS),
        (PlantedBug(let_newer_files_overtake, IN_ORDER, 0), _UPLOADS),
        (PlantedBug(keep_quiet_about_a_loss, NO_LOST_ROW, 0), _UPLOADS),
        (PlantedBug(forget_what_waits_at_a_restart, NO_LOST_ROW, 0), _UPLOADS),
        (PlantedBug(take_every_repeat_for_a_rename, NO_LOST_ROW, 0), Habit("renames", 0)),
        (PlantedBug(never_follow_a_rename, NO_DUPLICATE, 0), Habit("logs", -1)),
        (PlantedBug(read_a_repeated_upload_at_once, NO_DUPLICATE, 0), _UPLOADS),
        (PlantedBug(move_before_the_offset_is_stored, NO_EARLY_MOVE, 0), _QUEUE),
        (PlantedBug(skip_recovery, NO_LOST_ROW, 0), _QUEUE),
    ],
    ids=lambda each: str(each) if isinstance(each, PlantedBug) else "",
)
def test_the_histories_find_a_planted_bug(bug: PlantedBug, habit: Habit) -> None:
    assert bug.is_found(lambda seed: run(seed, habit))
