"""Tests that slow operations on the real disk don't run on the event loop."""

import asyncio
import errno
import fcntl
import os
import resource
import shutil
import threading
from contextlib import closing
from functools import partial
from pathlib import Path
from unittest.mock import patch

import pytest

from ottla.host.async_fsync import AsyncFsync
from ottla.host.ports import ColdRead
from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import Uuid
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.files.disk_waits import read_when_cached, wait_for
from ottla.server.runtime.disk.local_disk import LocalDisk
from ottla.server.runtime.loop.disk_steps import complete
from ottla.server.runtime.partitions.log_directory import LogDirectory
from tests.server.core.log.a_log import a_batch, at, put
from tests.server.core.log.memory_disk import CountingEntropy
from tests.support.own_process import in_own_process

READ_NOWAIT = "ottla.server.runtime.disk.local_file.read_nowait"


@pytest.fixture(autouse=True)
def _plain_fsync(monkeypatch: pytest.MonkeyPatch) -> None:
    """Use `os.fsync` on macOS too, so that tests can observe it."""
    monkeypatch.delattr("fcntl.F_FULLFSYNC", raising=False)


def test_a_snapshot_that_kafka_made_read_only_can_be_read(tmp_path: Path) -> None:
    snapshot = tmp_path / "00000000000000000000-0000000000.checkpoint"
    snapshot.write_bytes(b"records")
    snapshot.chmod(0o444)
    with closing(LocalDisk(print)) as disk:
        assert disk.open(str(snapshot)).read(0, 7) == b"records"


def test_a_write_is_completed_however_little_the_file_system_takes_at_a_time(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write, data = os.pwrite, bytes(range(256)) * 20
    monkeypatch.setattr(
        os, "pwrite", lambda descriptor, rest, position: write(descriptor, rest[:1], position)
    )
    segment = tmp_path / "00000000000000000000.log"
    segment.touch()
    with closing(LocalDisk(print)) as disk:
        disk.open(str(segment)).write(0, data)
    assert segment.read_bytes() == data


def test_creating_and_deleting_a_partition_does_not_fsync_on_the_event_loop(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    sync, threads = os.fsync, list[threading.Thread]()

    def observed(descriptor: int) -> None:
        threads.append(threading.current_thread())
        sync(descriptor)

    async def story() -> None:
        disk = LocalDisk(lambda path, error: pytest.fail(f"{path}: {error}"))
        directory = LogDirectory(
            disk,
            CountingEntropy(),
            str(tmp_path),
            Uuid(b"d" * 16),
            lambda _: LogConfig(),
            lambda _, what, error: pytest.fail(f"{what}: {error}"),
        )
        name = TopicPartition("orders", 0)
        put(directory.create(name, b"t" * 16, at()), a_batch(b"x"))
        directory.delete(name, at())
        await complete(directory.prepare_for(name))
        disk.close()

    monkeypatch.setattr(os, "fsync", observed)
    asyncio.run(story())
    assert threads
    assert threading.current_thread() not in threads
    assert list(tmp_path.iterdir()) == []


@in_own_process
def test_pending_fsyncs_on_a_slow_disk_hold_a_bounded_number_of_descriptors(tmp_path: Path) -> None:
    is_fast, synced = threading.Event(), list[int]()

    def slow_in_workers(descriptor: int) -> None:
        if threading.current_thread() is not threading.main_thread():
            is_fast.wait()
        synced.append(descriptor)

    async def story() -> None:
        disk, errors = LocalDisk(lambda path, error: pytest.fail(path)), list[OSError | None]()
        file, open_before = disk.open(str(tmp_path / "log")), len([*Path("/dev/fd").iterdir()])
        for _ in range(300):
            disk.sync_later([file], errors.append)
        opened = len([*Path("/dev/fd").iterdir()]) - open_before
        is_fast.set()
        disk.close()
        await asyncio.sleep(0)
        assert opened <= 1_024 // 16
        assert (len(synced), errors) == (300, [None] * 300)

    resource.setrlimit(resource.RLIMIT_NOFILE, (1_024, 1_024))
    vars(fcntl).pop("F_FULLFSYNC", None)  # fixtures don't reach this process
    with patch("os.fsync", slow_in_workers), patch("os.eventfd", side_effect=PermissionError, create=True):
        asyncio.run(story())


def test_open_files_are_synced_by_the_kernel_and_closed_files_by_a_thread(tmp_path: Path) -> None:
    try:
        AsyncFsync(1).close()
    except OSError:
        pytest.skip("this system has no asynchronous syncs")
    errors, in_threads = list[OSError | None](), list[int]()

    async def story() -> None:
        with closing(LocalDisk(lambda path, error: pytest.fail(path))) as disk:
            files = [disk.open(str(tmp_path / name)) for name in ("closed", "open")]
            for file in files:
                file.write(0, b"records")
                disk.sync_later([file], errors.append)
            files[0].close()
            disk.open(str(tmp_path / "with the same descriptor"))
        await asyncio.sleep(0)

    with patch("os.fsync", lambda descriptor: in_threads.append(os.fstat(descriptor).st_ino)):
        asyncio.run(story())
    assert (errors, in_threads) == ([None, None], [(tmp_path / "closed").stat().st_ino])


@pytest.mark.parametrize("change", ["removed", "renamed"])
def test_syncing_an_open_file_fails_if_its_directory_is_gone(tmp_path: Path, change: str) -> None:
    directory = tmp_path / "vitals-0"
    directory.mkdir()

    async def story() -> OSError | None:
        synced = asyncio.Future[OSError | None]()
        with closing(LocalDisk(lambda path, error: pytest.fail(path))) as disk:
            file = disk.open(str(directory / "segment"))
            if change == "removed":
                shutil.rmtree(directory)
            else:
                directory.rename(tmp_path / "elsewhere")
            file.write(0, b"records")
            disk.sync_later([file], synced.set_result)
            return await synced

    assert isinstance(asyncio.run(story()), FileNotFoundError)


def test_a_hung_directory_does_not_delay_another(tmp_path: Path) -> None:
    slow, fast = str(tmp_path / "slow"), str(tmp_path / "slow-not")
    is_released = threading.Event()

    def hang(_: object) -> None:
        is_released.wait(10)

    async def story() -> None:
        with closing(LocalDisk(lambda path, error: pytest.fail(path), directories=[slow, fast])) as disk:
            ended = list[OSError | None]()
            for _ in range(20):
                disk.change_later(f"{slow}/orders-0", hang, ended.append)
            await complete(wait_for(partial(disk.change_later, f"{fast}/orders-1", lambda _: None)))
            is_released.set()
            assert not ended

    asyncio.run(story())


@pytest.mark.parametrize("refusal", [errno.EOPNOTSUPP, errno.EAGAIN])
def test_an_old_file_is_readable_after_one_load_even_if_cache_probes_fail(
    tmp_path: Path, refusal: int
) -> None:
    with closing(LocalDisk(lambda path, error: pytest.fail(path))) as disk:
        file = disk.open(str(tmp_path / "log"))
        file.write(0, b"records")
        file.set_modified(0)
        with patch(READ_NOWAIT, side_effect=OSError(refusal, "refused")):
            with pytest.raises(ColdRead), disk.cache_only:
                file.read(0, 7)
            assert (
                asyncio.run(complete(read_when_cached(disk.cache_only, lambda: file.read(0, 7))))
                == b"records"
            )


def test_the_tail_of_a_file_is_assumed_to_be_cached_if_cache_probes_are_unsupported(tmp_path: Path) -> None:
    with closing(LocalDisk(lambda path, error: pytest.fail(path))) as disk:
        file = disk.open(str(tmp_path / "log"))
        file.write(0, b"records")
        with patch(READ_NOWAIT, side_effect=OSError(errno.EOPNOTSUPP, "refused")), disk.cache_only:
            assert file.read(0, 7) == b"records"


def test_a_write_may_have_more_buffers_than_one_system_call_accepts(tmp_path: Path) -> None:
    parts = [b"%d," % number for number in range(os.sysconf("SC_IOV_MAX") + 1)]
    with closing(LocalDisk(lambda path, error: pytest.fail(path))) as disk:
        disk.open(f"{tmp_path}/file").writev(0, parts)
    assert (tmp_path / "file").read_bytes() == b"".join(parts)
