"""A log directory and its checkpoint files."""

import asyncio
from collections.abc import Callable, Coroutine
from itertools import count
from typing import Any

import pytest

from ottla.protocol.ids import Offset, TopicPartition
from ottla.protocol.uuid import Uuid
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.partition_log import exhaust
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.partitions.log_directories import LogDirectories
from ottla.server.runtime.partitions.log_directory import LogDirectory
from ottla.server.runtime.partitions.offset_file import OffsetFile
from tests.server.core.log.a_log import a_batch, at, put, values
from tests.server.core.log.memory_disk import CountingEntropy, MemoryDisk

NAME = TopicPartition("orders", 0)
PATH = "/data/recovery-point-offset-checkpoint"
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


@pytest.mark.parametrize("content", [bytes(64), b"\xff\xfe", b"0\n2\norders 0 1\n"])
@pytest.mark.parametrize("kind", ["recovery-point", "log-start", "replication", "cleaner"])
def test_a_damaged_checkpoint_is_logged_and_ignored(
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
def test_after_a_crash_a_topic_created_again_keeps_its_records(is_restarted: bool) -> None:
    disk = MemoryDisk()
    directory = a_directory(disk)
    deleted = directory.create(NAME, b"t" * 16, at())
    put(deleted, a_batch(b"1", b"2", b"3"))
    deleted.advance_log_start(Offset(2))
    exhaust(directory.close(1, {NAME: 3}, at()))
    if is_restarted:
        directory = loaded(disk)
    directory.delete(NAME, at())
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


def test_a_checkpoint_file_finally_has_the_last_offsets() -> None:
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


def test_a_checkpoint_that_can_t_be_written_is_reported() -> None:
    disk, failures = SlowDisk(), list[OSError]()
    OffsetFile(disk, PATH, failures.append).write_later({NAME: 1})
    disk.complete(OSError(28, "No space left on device"))
    assert [failure.errno for failure in failures] == [28]


def test_a_log_that_is_not_assigned_to_this_broker_is_renamed_and_keeps_its_records() -> None:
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


def test_the_progress_of_loading_logs_is_logged(caplog: pytest.LogCaptureFixture) -> None:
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


def test_other_tasks_run_between_the_logs_that_are_opened_after_a_clean_stop() -> None:
    disk = MemoryDisk()
    stopped, started = a_directory(disk), a_directory(disk)
    for partition in range(3):
        stopped.create(TopicPartition("orders", partition), b"t" * 16, at())
    exhaust(stopped.close(1, {}, at()))
    loading = slow_directories(started).load(lambda name, topic_id: True)
    assert asyncio.run(seen_during(loading, lambda: len(started))) >= {1, 2}


def test_other_tasks_run_between_the_logs_that_are_closed() -> None:
    directory = a_directory(MemoryDisk())
    logs = [directory.create(TopicPartition("orders", partition), b"t" * 16, at()) for partition in range(3)]
    for log in logs:
        put(log, a_batch(b"x"))
    closing = slow_directories(directory).close(1, {}, at())
    assert asyncio.run(seen_during(closing, lambda: sum(log.recovery_point for log in logs))) >= {1, 2}
