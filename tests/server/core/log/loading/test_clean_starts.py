"""Startup after a clean shutdown trusts the files on disk, even if the log has an unusual history."""

from struct import pack
from zlib import crc32

import pytest

from ottla.protocol.ids import Offset
from ottla.protocol.records.batch import MAGIC_AT
from tests.server.core.log.a_log import FOLDER, START_MS, a_batch, a_log, an_idempotent_batch, at, opened, put
from tests.server.core.log.memory_disk import MemoryDisk, MemoryFile

OLD_MESSAGES = 1000


class CountingFile(MemoryFile):
    def read(self, position: int, size: int) -> bytes:
        assert isinstance(self._disk, CountingDisk)
        data = super().read(position, size)
        self._disk.bytes_read += len(data)
        return data


class CountingDisk(MemoryDisk):
    bytes_read = 0

    def file(self, path: str) -> MemoryFile:
        return CountingFile(self, path)


def an_old_message(offset: int) -> bytes:
    """Return a message with magic 1, which has no leader epoch."""
    checked = pack(">bbqii", 1, 0, START_MS, -1, 1000) + bytes(1000)
    return pack(">qiI", offset, len(checked) + 4, crc32(checked)) + checked


def write_old_messages(disk: MemoryDisk, later_epochs: list[int]) -> None:
    disk.make_dir(FOLDER)
    disk.replace(f"{FOLDER}/{0:020d}.log", b"".join(map(an_old_message, range(OLD_MESSAGES))))
    log, _ = opened(disk)
    for epoch in later_epochs:
        put(log, a_batch(b"new"), epoch=epoch)
    log.close(at())


@pytest.mark.parametrize("later_epochs", [[], [4, 5]])
def test_legacy_messages_are_not_scanned_for_leader_epochs(later_epochs: list[int]) -> None:
    disk = CountingDisk()
    write_old_messages(disk, later_epochs)
    disk.bytes_read = 0
    log, _ = opened(disk, clean=True)
    assert disk.bytes_read < log.size / 10


def test_lost_epochs_are_rebuilt_from_the_batches_that_follow_legacy_messages() -> None:
    disk = MemoryDisk()
    write_old_messages(disk, [4, 5])
    disk.replace(f"{FOLDER}/leader-epoch-checkpoint", b"damaged")
    assert opened(disk, clean=True)[0].epochs.entries() == [(4, OLD_MESSAGES), (5, OLD_MESSAGES + 1)]


def test_reset_epochs_are_not_replaced_by_higher_epochs_from_earlier_batches() -> None:
    disk = MemoryDisk()
    log = a_log(disk)
    for epoch in (7, 0, 1):
        put(log, a_batch(b"plain"), epoch=epoch)
        log.roll(at())
    log.close(at())
    assert opened(disk, clean=True)[0].epochs.entries() == [(0, 1), (1, 2)]


def write_a_log_without_snapshots(disk: MemoryDisk) -> None:
    """Write a log with one large batch in each of its 30 segments."""
    log = a_log(disk)
    for sequence in range(30):
        log.roll(at())
        put(log, an_idempotent_batch(bytes(10_000), sequence=sequence))
    log.close(at())
    for path in [path for path in disk.files if path.endswith(".snapshot")]:
        disk.remove(path)


def test_a_corrupt_old_segment_does_not_block_startup_even_without_snapshots() -> None:
    disk = MemoryDisk()
    write_a_log_without_snapshots(disk)
    disk.files[f"{FOLDER}/{0:020d}.log"][MAGIC_AT] = 9
    assert opened(disk, clean=True)[0].log_end_offset == 30


def test_truncation_does_not_read_old_segments_after_starting_without_snapshots() -> None:
    disk = CountingDisk()
    write_a_log_without_snapshots(disk)
    log, _ = opened(disk, clean=True)
    put(log, an_idempotent_batch(b"uncommitted", sequence=0, producer=2))
    disk.bytes_read = 0
    log.truncate_to(Offset(29), at())
    assert disk.bytes_read < log.size / 10
