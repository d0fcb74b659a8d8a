"""Tests for leader epochs: end offsets, truncation and the checkpoint file."""

import pytest

from ottla.server.core.log.files.checkpoint_file import CheckpointDamaged
from ottla.server.core.log.leader_epochs import EpochStart, LeaderEpochs
from tests.server.core.log.a_log import FOLDER, a_batch, a_log, put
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


def test_a_log_stores_its_epochs_under_the_file_name_that_kafka_reads() -> None:
    log = a_log(disk := MemoryDisk())
    put(log, a_batch(b"x"), epoch=3)
    log.sync()

    assert disk.read_all(f"{FOLDER}/leader-epoch-checkpoint") == b"0\n1\n3 0\n"


def test_the_file_is_not_rewritten_unless_the_epochs_change() -> None:
    some_epochs(disk := MemoryDisk()).save()
    epochs = LeaderEpochs.load(disk, PATH)
    disk.remove(PATH)

    epochs.assign(7, 30)
    epochs.truncate_from_start(0)
    epochs.save()

    assert not disk.exists(PATH)


@pytest.mark.parametrize(("offset", "epoch"), [(4, -1), (5, 2), (9, 2), (10, 5), (29, 5), (30, 7), (99, 7)])
def test_each_record_belongs_to_the_last_epoch_that_starts_at_or_before_it(offset: int, epoch: int) -> None:
    epochs = some_epochs()
    epochs.truncate_from_start(5)

    assert epochs.epoch_at(offset) == epoch


def test_a_range_of_offsets_excludes_an_epoch_that_starts_at_its_end() -> None:
    assert some_epochs().between(5, 30) == [(2, 5), (5, 10)]


@pytest.mark.parametrize(
    ("epoch", "start", "entries"), [(7, 20, [(2, 0), (5, 10), (7, 20)]), (5, 50, [(2, 0), (5, 50)])]
)
def test_a_new_entry_replaces_a_conflicting_entry_for_the_same_epoch(
    epoch: int, start: int, entries: list[tuple[int, int]]
) -> None:
    epochs = some_epochs()
    epochs.assign(epoch, start)

    assert epochs.entries() == entries


@pytest.mark.parametrize(
    ("epoch", "first", "last", "entries"),
    [
        pytest.param(5, 12, 14, [(2, 0), (5, 10), (7, 30)], id="agrees"),
        pytest.param(5, 8, 12, [(2, 0), (5, 8), (7, 30)], id="overlaps the start of its epoch"),
        pytest.param(5, 5, 6, [(2, 0), (5, 5), (7, 30)], id="precedes the start of its epoch"),
        pytest.param(5, 40, 41, [(2, 0), (5, 10)], id="follows the start of a later epoch"),
        pytest.param(2, 5, 10, [(2, 0), (7, 30)], id="ends at the start of a later epoch"),
        pytest.param(6, 10, 12, [(2, 0), (6, 10), (7, 30)], id="starts with an earlier epoch"),
        pytest.param(6, 5, 6, [(2, 0), (6, 5), (7, 30)], id="precedes an earlier epoch"),
    ],
)
def test_a_batch_overrides_the_entries_that_contradict_it(
    epoch: int, first: int, last: int, entries: list[tuple[int, int]]
) -> None:
    epochs = LeaderEpochs(MemoryDisk(), PATH, some_epochs().entries())

    epochs.observe(epoch, first, last)
    epochs.settle(0, 99)

    assert epochs.entries() == entries


def test_loading_drops_the_epochs_whose_records_were_lost() -> None:
    epochs = LeaderEpochs(MemoryDisk(), PATH, some_epochs().entries())
    epochs.settle(0, 30)

    assert epochs.entries() == [(2, 0), (5, 10)]


def test_epochs_that_are_cleared_during_loading_do_not_return() -> None:
    epochs = LeaderEpochs(MemoryDisk(), PATH, some_epochs().entries())
    epochs.clear()
    epochs.settle(0, 99)

    assert epochs.entries() == []


def test_the_epochs_of_another_replica_replace_all_entries() -> None:
    epochs = some_epochs()
    epochs.reset([EpochStart(1, 0), EpochStart(3, 40), EpochStart(4, 60)], 50)

    assert epochs.entries() == [(3, 50), (4, 60)]
