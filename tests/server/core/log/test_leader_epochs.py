"""Tests for leader epochs: end offsets, truncation and the checkpoint file."""

import pytest

from ottla.server.core.log.checkpoint_file import CheckpointDamaged
from ottla.server.core.log.leader_epochs import LeaderEpochs
from tests.server.core.log.memory_disk import MemoryDisk

PATH = "/d/leader-epoch-checkpoint"


def some_epochs(disk: MemoryDisk | None = None) -> LeaderEpochs:
    epochs = LeaderEpochs(disk or MemoryDisk(), PATH)
    for epoch, start in ((2, 0), (5, 10), (7, 30)):
        epochs.assign(epoch, start)
    return epochs


def test_the_file_format_matches_kafka() -> None:
    disk = MemoryDisk()
    epochs = some_epochs(disk)
    assert not disk.exists(PATH)
    epochs.save()
    assert disk.read_all(PATH) == b"0\n3\n2 0\n5 10\n7 30\n"
    assert LeaderEpochs.load(disk, PATH).entries() == [(2, 0), (5, 10), (7, 30)]


def test_a_missing_or_empty_file_has_no_epochs() -> None:
    disk = MemoryDisk()
    assert LeaderEpochs.load(disk, PATH).entries() == []
    disk.replace(PATH, b"")
    assert LeaderEpochs.load(disk, PATH).latest == -1


@pytest.mark.parametrize("text", [b"1\n0\n", b"0\n2\n1 2\n", b"0\n1\nx 2\n", b"0\n1\n1 2 3\n"])
def test_a_corrupt_file_is_reported(text: bytes) -> None:
    disk = MemoryDisk()
    disk.replace(PATH, text)
    with pytest.raises(CheckpointDamaged):
        LeaderEpochs.load(disk, PATH)


@pytest.mark.parametrize(
    ("asked", "expected"),
    [
        (-1, (-1, -1)),  # no epoch in the request
        (1, (1, 0)),  # before the first known epoch
        (2, (2, 10)),
        (3, (2, 10)),
        (5, (5, 30)),
        (6, (5, 30)),
        (7, (7, 99)),  # the current epoch ends at the end of the log
        (8, (-1, -1)),
    ],
)
def test_an_epoch_ends_at_the_start_of_the_next_one(asked: int, expected: tuple[int, int]) -> None:
    assert some_epochs().end_offset_for(asked, 99) == expected


def test_without_epochs_the_end_offset_is_unknown() -> None:
    assert LeaderEpochs(MemoryDisk(), PATH).end_offset_for(3, 9) == (-1, -1)


def test_a_known_epoch_keeps_its_start_offset() -> None:
    epochs = some_epochs()
    epochs.assign(7, 40)
    assert epochs.entries()[-1] == (7, 30)


def test_a_new_entry_removes_conflicting_entries() -> None:
    epochs = some_epochs()
    epochs.assign(9, 10)
    assert epochs.entries() == [(2, 0), (9, 10)]
    epochs.assign(3, 50)
    assert epochs.entries() == [(2, 0), (3, 50)]


def test_truncating_the_log_end_removes_later_epochs() -> None:
    epochs = some_epochs()
    epochs.truncate_from_end(30)
    assert epochs.entries() == [(2, 0), (5, 10)]
    assert epochs.latest == 5
    epochs.truncate_from_end(31)
    assert epochs.latest == 5


def test_truncating_the_log_start_advances_the_first_epoch() -> None:
    epochs = some_epochs()
    epochs.truncate_from_start(15)
    assert epochs.entries() == [(5, 15), (7, 30)]
    epochs.truncate_from_start(30)
    assert epochs.entries() == [(7, 30)]
    epochs.truncate_from_start(45)
    assert epochs.entries() == [(7, 45)]


def test_truncations_are_saved() -> None:
    disk = MemoryDisk()
    some_epochs(disk).truncate_from_end(10)
    assert LeaderEpochs.load(disk, PATH).entries() == [(2, 0)]
