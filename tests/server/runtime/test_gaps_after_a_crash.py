"""Tests for offsets that are missing after a crash because compaction or a power cut removed their
records."""

import asyncio
import errno
from collections.abc import Callable
from typing import cast

import pytest

from ottla.protocol.ids import BrokerId, Offset, TopicPartition
from ottla.protocol.uuid import Uuid
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.files.checkpoints import RECOVERY_POINTS, read_offsets
from ottla.server.core.log.files.disk_waits import wait_for
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.metadata.image import EMPTY
from ottla.server.core.metadata.partitions import NO_LEADER, PartitionRegistration
from ottla.server.core.metadata.topics import Topic
from ottla.server.core.replication.config import ReplicationConfig
from ottla.server.core.replication.follower import FollowerReplica, TruncateTo
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.partitions.follower_effects import apply_effects
from ottla.server.runtime.partitions.log_directories import LogDirectories
from ottla.server.runtime.partitions.log_directory import LogDirectory
from ottla.server.runtime.partitions.partition import Partition
from ottla.server.runtime.partitions.partitions import Partitions
from tests.server.core.log.a_log import START_MS, a_batch, at, contents, put
from tests.server.core.log.memory_disk import CountingEntropy, MemoryDisk, MemoryFile
from tests.server.core.replication.a_partition import a_state

ORDERS = Topic("orders", Uuid(b"o" * 16))


def unexpected(*arguments: object) -> None:
    raise AssertionError(arguments)


def a_directory(disk: MemoryDisk, **config) -> LogDirectory:
    disk.make_dir("/data")
    return LogDirectory(
        disk,
        CountingEntropy(),
        "/data",
        Uuid(b"d" * 16),
        lambda topic: LogConfig(segment_bytes=260, **config),
        unexpected,
    )


def after_a_crash(*kept: int, on_disk_failure: Callable[..., None] = unexpected) -> Partitions:
    """Broker 1 after a crash that left `kept` of the two batches in each of three segments."""
    disk = MemoryDisk()
    log = a_directory(disk).create(TopicPartition("orders", 0), ORDERS.id, at())
    for number in range(6):
        put(log, a_batch(b"%d" % number * 50))
    for segment, batches_kept in zip(log.segments, kept, strict=True):
        del disk.files[segment.file.path][segment.size // 2 * batches_kept :]
    directory = a_directory(disk)
    for _ in directory.load(at()):
        pass
    return partitions_in(directory, on_disk_failure)


def partitions_in(directory: LogDirectory, on_disk_failure: Callable[..., None] = unexpected) -> Partitions:
    clock = Clock(lambda: 0, lambda: START_MS / 1000)
    directories = LogDirectories([directory], clock)
    config, deadlines = ReplicationConfig(), Deadlines(clock)
    return Partitions(
        BrokerId(1), directories, lambda: EMPTY, config, clock, deadlines, on_disk_failure, unexpected
    )


def prepare(partitions: Partitions, state: PartitionRegistration) -> None:
    directory = partitions._directories.all()[0]
    cast("MemoryDisk", directory._disk).run_steps(partitions.prepare(ORDERS, 0, state))


def follow(partitions: Partitions, state: PartitionRegistration) -> Partition | None:
    prepare(partitions, state)
    return partitions.follow(ORDERS, 0, state, at())


def led(partitions: Partitions, state: PartitionRegistration) -> PartitionLog:
    """Make the broker the leader and return its log."""

    async def lead() -> PartitionLog:
        prepare(partitions, state)
        partition = partitions.lead(ORDERS, 0, state, at())
        assert partition is not None
        return partition.log

    return asyncio.run(lead())


def offsets(log: PartitionLog) -> list[int]:
    return [record.offset for record in contents(log)]


def test_a_follower_truncates_its_log_at_the_first_gap() -> None:
    partitions = after_a_crash(1, 2, 2)
    partition = follow(partitions, a_state(leader=NO_LEADER, leader_epoch=5))
    assert partition is not None
    assert offsets(partition.log) == [0, 2, 3, 4, 5]
    follow(partitions, a_state(leader=2, leader_epoch=6))
    assert offsets(partition.log) == [0]
    assert partition.log.log_end_offset == 1


def test_a_leader_keeps_the_records_after_a_gap() -> None:
    partitions = after_a_crash(1, 2, 2)
    log = led(partitions, a_state())
    follow(partitions, a_state(leader=2, leader_epoch=6))
    assert offsets(log) == [0, 2, 3, 4, 5]


def test_a_leader_removes_an_empty_last_segment_that_followers_cannot_reach() -> None:
    log = led(after_a_crash(2, 1, 0), a_state())
    assert (offsets(log), log.log_end_offset) == ([0, 1, 2], 3)


def test_a_sole_replica_keeps_its_log_end_offset() -> None:
    log = led(after_a_crash(2, 1, 0), a_state((1,), replicas=(1,)))
    assert (offsets(log), log.log_end_offset) == ([0, 1, 2], 4)


def test_truncation_lowers_the_checkpoints_so_new_records_are_recovered_and_compacted() -> None:
    disk, name = MemoryDisk(), TopicPartition("orders", 0)
    directory = a_directory(disk)
    log = directory.create(name, ORDERS.id, at())
    for number in range(6):
        put(log, a_batch(b"%d" % number * 50))
    log.close(at())
    disk.run_steps(wait_for(directory.checkpoint_recovery_points))
    directory.set_cleaned_offset(name, 4)
    partition = partitions_in(directory).follow(ORDERS, 0, a_state(leader=2), at())
    assert partition is not None
    assert isinstance(partition.replica, FollowerReplica)
    disk.run_steps(apply_effects(partition, partition.replica, [TruncateTo(Offset(3))], at()))
    assert read_offsets(disk, f"/data/{RECOVERY_POINTS}") == {name: 2}  # a roll at 3 may follow
    assert directory.cleaned_offset(name) == 2


def test_a_disk_error_while_truncating_at_a_gap_is_reported_instead_of_raised(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    failure = OSError(errno.EIO, "Input/output error")
    reported: list[OSError] = []

    def fail(*_: object) -> None:
        raise failure

    partitions = after_a_crash(
        1, 2, 2, on_disk_failure=lambda partition, doing, error: reported.append(error)
    )
    follow(partitions, a_state(leader=NO_LEADER, leader_epoch=5))
    monkeypatch.setattr(MemoryFile, "read", fail)
    prepare(partitions, a_state(leader=2, leader_epoch=6))
    assert reported == [failure]


def test_a_truncation_at_a_gap_is_abandoned_if_the_directory_fails_meanwhile() -> None:
    partitions = after_a_crash(1, 2, 2)
    partition = follow(partitions, a_state(leader=NO_LEADER, leader_epoch=5))
    assert partition is not None

    for _ in partitions.prepare(ORDERS, 0, a_state(leader=2, leader_epoch=6)):
        partition.take_offline(at())
    assert offsets(partition.log) == [0, 2, 3, 4, 5]
