"""Tests for a log directory and its checkpoint files."""

import asyncio
from collections.abc import Callable, Coroutine
from itertools import count
from typing import Any

import pytest

from ottla.protocol.ids import Offset, TopicPartition
from ottla.protocol.uuid import Uuid
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.files.checkpoint_file import CheckpointDamaged
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.partitions.closing import CLOSING_LOGS_MAX
from ottla.server.runtime.partitions.log_directories import LogDirectories
from ottla.server.runtime.partitions.log_directory import LogDirectory
from ottla.server.runtime.partitions.offset_file import OffsetFile
from tests.server.core.log.a_log import a_batch, at, put, values
from tests.server.core.log.memory_disk import CountingEntropy, MemoryDisk

NAME = TopicPartition("orders", 0)
PATH = "/data/recovery-point-offset-checkpoint"
CLEAN = "/data/.kafka_cleanshutdown"
SMALL = LogConfig(segment_bytes=200)


def unexpected(*arguments: object) -> None:
    raise AssertionError(arguments)


def a_directory(disk: MemoryDisk) -> LogDirectory:
    disk.make_dir("/data")
    return LogDirectory(disk, CountingEntropy(), "/data", Uuid(b"d" * 16), lambda topic: SMALL, unexpected)


def loaded(disk: MemoryDisk) -> LogDirectory:
    directory = a_directory(disk)
    for _ in directory.load(at()):
        pass
    return directory


def close(directory: LogDirectory, disk: MemoryDisk, high_watermarks: dict[TopicPartition, int]) -> int:
    """Close the directory on a slow disk. Return the largest number of syncs at a time."""

    async def run() -> int:
        closing, most = asyncio.ensure_future(directory.close(1, high_watermarks)), 0
        while not closing.done():
            for _ in range(5):
                await asyncio.sleep(0)
            assert not (disk.syncs_under_way and disk.exists(CLEAN)), "the stop is marked as clean last"
            for _ in range(disk.pending):
                disk.run_one()
                most = max(most, disk.syncs_under_way)
        await closing
        return most

    return asyncio.run(run())


def with_written_logs(disk: MemoryDisk, count: int) -> LogDirectory:
    directory = a_directory(disk)
    for index in range(count):
        put(directory.create(TopicPartition("orders", index), b"t" * 16, at()), a_batch(b"x"))
    return directory


def test_a_truncated_topic_id_fails_startup_only_if_the_log_has_records() -> None:
    disk = MemoryDisk()
    directory = with_written_logs(disk, 1)
    directory.create(empty := TopicPartition("orders", 1), b"t" * 16, at())
    close(directory, disk, {})
    disk.replace("/data/orders-1/partition.metadata", b"version: 0\ntopic_id: dHR0")
    assert loaded(disk).topic_id(empty) is None
    disk.replace("/data/orders-0/partition.metadata", b"version: 0\ntopic_id: dHR0")
    with pytest.raises(CheckpointDamaged):
        loaded(disk)


def test_shutdown_syncs_a_bounded_number_of_logs_concurrently() -> None:
    disk = MemoryDisk()
    assert close(with_written_logs(disk, 100), disk, {}) == CLOSING_LOGS_MAX


def test_a_clean_shutdown_syncs_all_files_of_every_log() -> None:
    disk = MemoryDisk()
    close(with_written_logs(disk, 100), disk, {})
    files = {path for path in disk.files if path.endswith((".log", "index", ".snapshot"))}
    assert (len(files), set(disk.synced)) == (400, files)
    assert set(disk.synced_dirs) == {"/data", *(f"/data/orders-{index}" for index in range(100))}
    assert disk.exists("/data/orders-99/leader-epoch-checkpoint")
    assert b"orders 99 1" in disk.read_all(PATH)
    assert disk.exists(CLEAN)


def test_shutdown_waits_for_a_new_segment_to_be_synced() -> None:
    disk = MemoryDisk()
    directory = with_written_logs(disk, 1)
    log, _ = directory.loaded_log(NAME)
    log.roll(at())
    put(log, a_batch(b"y"))
    close(directory, disk, {})
    assert {path for path in disk.files if path.endswith((".log", "index", ".snapshot"))} <= set(disk.synced)


def test_shutdown_is_unclean_if_a_sync_fails() -> None:
    disk = MemoryDisk()
    directory = with_written_logs(disk, 3)
    disk.sync_error = OSError("the disk has failed")
    with pytest.raises(OSError, match="the disk has failed"):
        close(directory, disk, {})
    assert not disk.exists(CLEAN)


@pytest.mark.parametrize("content", [bytes(64), b"\xff\xfe", b"0\n2\norders 0 1\n"])
@pytest.mark.parametrize("kind", ["recovery-point", "log-start", "replication", "cleaner"])
def test_a_corrupt_checkpoint_is_logged_and_ignored(
    kind: str, content: bytes, caplog: pytest.LogCaptureFixture
) -> None:
    disk = MemoryDisk()
    put(a_directory(disk).create(NAME, b"t" * 16, at()), a_batch(b"x"))
    name = f"{kind}-offset-checkpoint"
    disk.replace(f"/data/{name}", content)
    log, _ = loaded(disk).loaded_log(NAME)
    assert log.log_end_offset == 1
    assert f"Error occurred while reading {name} file of directory /data" in caplog.text


@pytest.mark.parametrize("is_restarted", [False, True])
def test_a_recreated_topic_keeps_its_records_after_a_crash(is_restarted: bool) -> None:
    disk = MemoryDisk()
    directory = a_directory(disk)
    deleted = directory.create(NAME, b"t" * 16, at())
    put(deleted, a_batch(b"1", b"2", b"3"))
    deleted.advance_log_start(Offset(2))
    close(directory, disk, {NAME: 3})
    if is_restarted:
        directory = loaded(disk)
    directory.delete(NAME, at())
    disk.run_steps(directory.prepare_for(NAME))
    put(directory.create(NAME, b"u" * 16, at()), a_batch(b"new"))
    log, _ = loaded(disk).loaded_log(NAME)
    assert values(log) == [b"new"]


class SlowDisk(MemoryDisk):
    """A disk that completes replacements of files on demand."""

    def __init__(self) -> None:
        super().__init__()
        self.asked: list[tuple[str, bytes, Callable[[OSError | None], None]]] = []

    def replace_later(self, path: str, data: bytes, done: Callable[[OSError | None], None]) -> None:
        self.asked.append((path, data, done))

    def complete(self, error: OSError | None = None) -> None:
        path, data, done = self.asked.pop(0)
        if error is None:
            self.replace(path, data)
        done(error)


def test_a_checkpoint_file_eventually_holds_the_latest_offsets() -> None:
    disk, failures = SlowDisk(), list[OSError]()
    file = OffsetFile(disk, PATH, failures.append)
    for offset in range(5):
        file.write_later({NAME: offset})
    assert len(disk.asked) == 1
    disk.complete()
    disk.complete()
    assert (disk.read_all(PATH), disk.asked) == (b"0\n1\norders 0 4\n", [])
    file.write_later({NAME: 4})
    assert disk.asked == []


def test_a_checkpoint_write_failure_is_reported() -> None:
    disk, failures = SlowDisk(), list[OSError]()
    OffsetFile(disk, PATH, failures.append).write_later({NAME: 1})
    disk.complete(OSError(28, "No space left on device"))
    assert [failure.errno for failure in failures] == [28]


def test_a_stray_log_is_renamed_and_keeps_its_records() -> None:
    disk = MemoryDisk()
    directory = a_directory(disk)
    put(directory.create(NAME, b"t" * 16, at()), a_batch(b"x"))
    directories = LogDirectories([a_directory(disk)], Clock())
    asyncio.run(directories.load(lambda name, topic_id: False))
    assert directories.directory_of(NAME) is None
    [stray] = [folder for folder in disk.list("/data") if folder.startswith("orders-0")]
    assert stray.endswith("-stray")
    disk.rename(f"/data/{stray}", f"/data/{NAME}")
    log, _ = loaded(disk).loaded_log(NAME)
    assert log.log_end_offset == 1


def test_log_loading_progress_is_reported(caplog: pytest.LogCaptureFixture) -> None:
    disk = MemoryDisk()
    directory = a_directory(disk)
    for partition in range(3):
        put(directory.create(TopicPartition("orders", partition), b"t" * 16, at()), a_batch(b"x"))
    seconds = count()
    directories = LogDirectories([a_directory(disk)], Clock(mono_s=lambda: next(seconds)))
    asyncio.run(directories.load(lambda name, topic_id: True))
    assert "Still loading logs in /data: 1 of 3 are open" in caplog.messages


def slow_directories(directory: LogDirectory) -> LogDirectories:
    """Return directories in which every step takes a second."""
    seconds = count()
    return LogDirectories([directory], Clock(mono_s=lambda: next(seconds)))


async def seen_during(work: Coroutine[Any, Any, None], observe: Callable[[], int]) -> set[int]:
    """Return the values that another task observes until `work` is done."""
    task, seen = asyncio.ensure_future(work), set[int]()
    while not task.done():
        seen.add(observe())
        await asyncio.sleep(0)
    await task
    return seen


def test_other_tasks_run_while_logs_are_opened_after_a_clean_shutdown() -> None:
    disk = MemoryDisk()
    stopped, started = a_directory(disk), a_directory(disk)
    for partition in range(3):
        stopped.create(TopicPartition("orders", partition), b"t" * 16, at())
    close(stopped, disk, {})
    loading = slow_directories(started).load(lambda name, topic_id: True)
    assert asyncio.run(seen_during(loading, lambda: len(started))) >= {1, 2}


def test_other_tasks_run_while_logs_are_closed() -> None:
    disk = MemoryDisk()
    closing = with_written_logs(disk, 100).close(1, {})

    def count_closed() -> int:
        disk.run_later()
        return sum(path.endswith(".snapshot") for path in disk.files)

    assert any(0 < count < 100 for count in asyncio.run(seen_during(closing, count_closed)))
