"""Tests that work on logs with many small batches yields the event loop to other clients every few
milliseconds."""

import asyncio
import sys
from collections.abc import Awaitable, Callable
from types import FrameType

import pytest

from ottla.client.core.admin.reassignments import alter_reassignments
from ottla.client.core.admin.topics import create_topic
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import GROUP_METADATA_TOPIC
from ottla.sim.checkers.whole_node import broker_of, partitions_of
from tests.sim.long_logs import SETTINGS, LongLog, until
from tests.sim.small_cluster import SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration

_CALLS_MAX = 12_000
"""Python calls in one event-loop iteration. They take 5 to 10 ms."""
_TRANSACTIONS = 3000
Operation = Callable[[list[LongLog]], Awaitable[None]]


async def longest_iteration(work: Awaitable[None]) -> int:
    """Return the largest number of Python calls in one event-loop iteration, while `work` runs."""
    calls = [0]

    def count(frame: FrameType, event: str, _: object) -> None:
        if event == "call":
            calls[-1] += 1
            if frame.f_code.co_name == "_run_once":
                calls.append(0)

    sys.setprofile(count)
    try:
        await work
    finally:
        sys.setprofile(None)
    return max(calls)


def with_long_logs(check: Operation, partitions: int = 1) -> None:
    async def prepare(cluster: SmallCluster) -> None:
        broker = cluster.brokers[0]
        assignment = {index: [broker.config.node_id] for index in range(partitions)}
        await cluster.client.call(create_topic(GROUP_METADATA_TOPIC, assignment=assignment))
        await asyncio.sleep(1)

        logs = [LongLog(cluster, broker, TopicPartition(GROUP_METADATA_TOPIC, index)) for index in assignment]
        for log in logs:
            log.fill(_TRANSACTIONS // partitions)
        await check(logs)

    in_a_cluster(prepare, SETTINGS)


async def look_up(logs: list[LongLog]) -> None:
    results = await asyncio.gather(*(log.find_newest() for log in logs))
    assert {result.offset for result in results} == {2 * _TRANSACTIONS // len(logs)}


async def compact(logs: list[LongLog]) -> None:
    size = logs[0].partition.log.size
    await logs[0].configure("cleanup.policy", "compact")
    await until(lambda: all(log.partition.log.size < size for log in logs))


async def move(logs: list[LongLog]) -> None:
    broker = broker_of(logs[0].broker.running)
    logs[0].broker.disk.mean_sync_s = 1e-12  # so that all moves start copying at once
    for log in logs:
        target = broker.directories.find(log.other_directory)
        assert target is not None
        broker.moves.start(log.partition, target)
    await until(lambda: all(log.has_moved() for log in logs))


async def load(logs: list[LongLog]) -> None:
    groups = broker_of(logs[0].broker.running).groups
    for log in logs:
        groups.resign(log.name.partition)
        groups.elect(log.partition, log.partition.replica.epoch)
    await until(lambda: len(list(groups.runners())) == len(logs))


@pytest.mark.interpreted
@pytest.mark.parametrize(
    ("operation", "partitions"), [(look_up, 1), (compact, 1), (move, 1), (move, 10), (load, 1), (load, 10)]
)
def test_event_loop_iterations_stay_short(operation: Operation, partitions: int) -> None:
    async def check(logs: list[LongLog]) -> None:
        assert await longest_iteration(operation(logs)) < _CALLS_MAX

    with_long_logs(check, partitions)


async def start_switch(log: LongLog) -> None:
    log.broker.disk.mean_sync_s = 0.5
    await log.start_move()
    await until(lambda: log.partition.switch)
    assert not log.partition.log.directory.startswith(log.other_directory)


@pytest.mark.interpreted
def test_a_move_copies_its_backlog_in_steps_during_the_switchover() -> None:
    async def check(logs: list[LongLog]) -> None:
        (log,) = logs
        await start_switch(log)
        log.append_transactions(1000)
        size = log.partition.log.size

        assert await longest_iteration(until(log.has_moved)) < _CALLS_MAX
        assert log.partition.log.size == size

    with_long_logs(check)


def test_a_switchover_completes_even_if_producers_write_more_than_a_step_copies() -> None:
    async def check(logs: list[LongLog]) -> None:
        (log,) = logs
        await start_switch(log)
        original = log.partition.log
        target = broker_of(log.broker.running).directories.find(log.other_directory)
        assert target is not None
        renamed = asyncio.Event()
        target.futures[log.name].changes.then(lambda _: renamed.set())
        await renamed.wait()

        for _ in range(40):
            if log.partition.log is original:
                log.append_transactions(100)
                await asyncio.sleep(0)

        assert log.partition.log is not original
        assert log.partition.log.log_end_offset == original.log_end_offset

    with_long_logs(check)


def test_a_future_log_does_not_accumulate_completed_transactions() -> None:
    async def check(logs: list[LongLog]) -> None:
        (log,) = logs
        await start_switch(log)
        target = broker_of(log.broker.running).directories.find(log.other_directory)
        assert target is not None
        assert target.futures[log.name].first_unstable_offset is None

    with_long_logs(check)


@pytest.mark.interpreted
@pytest.mark.parametrize("partitions", [1, 10])
def test_followers_catch_up_and_truncate_in_short_steps(partitions: int) -> None:
    async def replicate(logs: list[LongLog]) -> None:
        cluster = logs[0].cluster
        leader, follower, _ = cluster.brokers
        end = logs[0].partition.log.log_end_offset
        replicas = [leader.config.node_id, follower.config.node_id]
        await cluster.client.call(alter_reassignments({log.name: replicas for log in logs}))
        await until(lambda: all(partitions_of(follower.running).find(*log.name) for log in logs))

        copies = [LongLog(cluster, follower, log.name) for log in logs]
        await until(lambda: all(copy.partition.log.log_end_offset == end for copy in copies))

        if partitions == 1:  # an election right after catching up must not replay everything again
            assert copies[0].partition.log._producers.copies.latest_between(end - 500, end)

        for copy, log in zip(copies, logs, strict=True):
            copy.diverge()
            copy.diverge()
            log.bump_epoch(1)  # ends the follower's waiting fetch
        await until(lambda: all(copy.partition.log.truncations for copy in copies))

    async def check(logs: list[LongLog]) -> None:
        assert await longest_iteration(replicate(logs)) < _CALLS_MAX

    with_long_logs(check, partitions)
