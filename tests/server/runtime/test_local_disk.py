"""Slow operations on the real disk do not run on the event loop."""

import asyncio
import os
import threading
from pathlib import Path

import pytest

from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import Uuid
from ottla.server.core.log.config import LogConfig
from ottla.server.runtime.disk.local_disk import LocalDisk
from ottla.server.runtime.partitions.log_directory import LogDirectory
from tests.server.core.log.a_log import a_batch, at, put
from tests.server.core.log.memory_disk import CountingEntropy


def test_creating_and_deleting_a_partition_syncs_nothing_on_the_event_loop(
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
        disk.close()

    monkeypatch.setattr(os, "fsync", observed)
    asyncio.run(story())
    assert threads
    assert threading.current_thread() not in threads
    assert list(tmp_path.iterdir()) == []
