"""Tests that a stepwise operation stays correct, whatever happens to its log between steps.

Steps take no virtual time, so each test suspends its operation midway, changes the log, and resumes.
"""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from ottla.client.core.admin.elections import elect_leaders
from ottla.client.core.admin.reassignments import alter_reassignments
from ottla.client.core.admin.topics import create_topic, delete_topics
from ottla.client.producer import Producer
from ottla.protocol.election_type import ElectionType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import LeaderEpoch, TopicPartition
from ottla.protocol.topics import GROUP_METADATA_TOPIC
from ottla.server.core.log.files.disk_waits import PAUSE, DiskWait
from ottla.server.runtime.loop import disk_steps
from ottla.server.runtime.loop.fair_share import FairShare
from ottla.server.runtime.loop.step_queue import StepQueue
from ottla.sim.checkers.logs import check_log
from ottla.sim.checkers.whole_node import broker_of, partitions_of
from tests.server.core.groups.members import fetches
from tests.server.core.log.a_log import contents
from tests.sim.long_logs import SETTINGS, LongLog, a_commit, until
from tests.sim.small_cluster import SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration

_NAME = TopicPartition(GROUP_METADATA_TOPIC, 0)
_TRANSACTIONS = 550
_NEWEST = 2 * _TRANSACTIONS
_LEADER = 2
_FOLLOWER = 3
_SUSPENSION_S = 15
Change = Callable[[LongLog], Awaitable[None]]


class SuspendingQueue(StepQueue):
    """Delays one step, after the given number of steps have run."""

    def __init__(self, steps_before: int) -> None:
        super().__init__()
        self._steps_before = steps_before

    def has_suspended(self) -> bool:
        return self._steps_before < 0

    def submit(self, step: Callable[[], None]) -> None:
        if self._steps_before == 0:
            asyncio.get_running_loop().call_later(_SUSPENSION_S, super().submit, step)
        else:
            super().submit(step)
        self._steps_before -= 1


class SuspendedFollower:
    """Holds back a follower at one of its next pauses, until `resume` is set."""

    def __init__(self, patch: pytest.MonkeyPatch) -> None:
        self.resume = asyncio.Event()
        self._pauses_left = 3
        self._end_of = disk_steps.end_of
        patch.setattr(disk_steps, "end_of", self._wait)

    def has_suspended(self) -> bool:
        return self._pauses_left <= 0

    async def _wait(self, wait: DiskWait, share: FairShare | None = None) -> None:
        if wait is PAUSE:
            self._pauses_left -= 1
            if self._pauses_left == 0:
                await self.resume.wait()
        await self._end_of(wait, share)


# The changes. Each one waits for its effect, which a move can delay until it has ended.


async def compaction(log: LongLog) -> None:
    size = log.partition.log.size
    await log.configure("cleanup.policy", "compact")
    await until(lambda: not broker_of(log.broker.running).directories.is_moving(_NAME))
    if log.partition.log.segments.active.size:  # a move has merged the segments
        log.roll()
    await until(lambda: log.partition.log.size < size)


async def retention(log: LongLog) -> None:
    await log.configure("retention.ms", "1")
    await until(lambda: log.partition.log.log_start_offset > _NEWEST)


async def deletion(log: LongLog) -> None:
    await log.cluster.client.call(delete_topics([_NAME.topic]))
    await until(lambda: log.partition.log.is_deleted)


async def disk_move(log: LongLog) -> None:
    log.other_directory = "/three"
    await log.start_move()
    await until(log.has_moved)


async def role_change(log: LongLog) -> None:
    await log.cluster.client.call(alter_reassignments({_NAME: [_FOLLOWER, _LEADER]}))
    await log.cluster.client.call(elect_leaders(ElectionType.PREFERRED, [_NAME]))
    await until(lambda: log.partition.leader is None)


async def truncation(log: LongLog) -> None:
    """Leave the former leader with a record that its successor lacks."""
    await role_change(log)
    stored = log.partition.log
    end = stored.log_end_offset
    stored.append(a_commit(-1), leader_epoch=LeaderEpoch(0), now=partitions_of(log.broker.running).now())
    await until(lambda: log.partition.log.log_end_offset == end)


async def reordered_replicas(log: LongLog) -> None:
    """Change the metadata without a new leader epoch, which adds a follower to its fetcher again."""
    await log.cluster.client.call(alter_reassignments({_NAME: [_LEADER, _FOLLOWER]}))
    await asyncio.sleep(2)


async def reelection(log: LongLog) -> None:
    await reordered_replicas(log)
    await log.cluster.client.call(elect_leaders(ElectionType.PREFERRED, [_NAME]))
    await until(lambda: log.partition.leader)


_CHANGES = [compaction, retention, deletion, disk_move, role_change, truncation]
each_change = pytest.mark.parametrize("change", _CHANGES)
each_follower_change = pytest.mark.parametrize(
    "change", [compaction, retention, deletion, disk_move, reelection, reordered_replicas]
)


def with_a_long_log(check: Change, settings: dict[str, str] | None = None) -> None:
    async def prepare(cluster: SmallCluster) -> None:
        await cluster.client.call(create_topic(_NAME.topic, assignment={0: [_LEADER, _FOLLOWER]}))
        await asyncio.sleep(1)
        broker = next(broker for broker in cluster.brokers if broker.config.node_id == _LEADER)
        log = LongLog(cluster, broker, _NAME)
        assert not log.partition.log.directory.startswith("/three")
        log.fill(_TRANSACTIONS)
        await until(lambda: log.partition.is_committed)

        await check(log)
        await asyncio.sleep(1)
        assert_intact(log)

    in_a_cluster(prepare, SETTINGS | {"log.dirs": "/one,/two,/three"} | (settings or {}))


def assert_intact(log: LongLog) -> None:
    directories = broker_of(log.broker.running).directories.all()
    assert not any(directory.offline or directory.futures for directory in directories)
    stored = log.partition.log
    if stored.is_deleted:
        assert not any(str(_NAME) in log.broker.disk.list(directory.path) for directory in directories)
        return

    check_log(stored)
    assert not stored.is_uncleanable
    assert log.partition.last_stable_offset == stored.log_end_offset > _NEWEST
    if stored.log_start_offset == 0:
        expected = log.record_offsets[-1:] if stored.config.compacts else log.record_offsets
        assert [record.offset for record in contents(stored)] == expected


async def change_while_suspended(change: Change, log: LongLog, steps: SuspendingQueue) -> None:
    await until(steps.has_suspended)
    await asyncio.gather(change(log), asyncio.sleep(_SUSPENSION_S + 1))


@each_change
def test_a_timestamp_lookup_returns_the_right_offset_or_a_retriable_error(change: Change) -> None:
    async def check(log: LongLog) -> None:
        steps = broker_of(log.broker.running).workers._steps = SuspendingQueue(0)

        result, _ = await asyncio.gather(log.find_newest(), change_while_suspended(change, log, steps))

        error = ErrorCode.NONE if change in (compaction, retention) else ErrorCode.NOT_LEADER_OR_FOLLOWER
        assert (result.error_code, result.offset) == (error, _NEWEST if change is compaction else -1)

    with_a_long_log(check)


@each_change
def test_a_move_survives_a_log_change_while_copying(change: Change) -> None:
    async def check(log: LongLog) -> None:
        steps = broker_of(log.broker.running).moves._copy_steps = SuspendingQueue(3)
        await log.start_move()

        await change_while_suspended(change, log, steps)

        assert log.has_moved() or change is deletion

    with_a_long_log(check)


@each_change
def test_a_move_survives_a_log_change_during_the_switchover(change: Change) -> None:
    async def check(log: LongLog) -> None:
        steps = broker_of(log.broker.running).moves._switch_steps = SuspendingQueue(0)
        usual_sync_s = log.broker.disk.mean_sync_s
        log.broker.disk.mean_sync_s = 0.5
        await log.start_move()
        await until(lambda: log.partition.switch)
        log.broker.disk.mean_sync_s = usual_sync_s
        log.append_transactions(200)
        end = log.partition.log.log_end_offset

        await change_while_suspended(change, log, steps)

        assert log.has_moved()
        assert log.partition.log.log_end_offset == end

    with_a_long_log(check)


@each_change
def test_a_coordinator_loads_the_last_commit_or_resigns(change: Change) -> None:
    async def check(log: LongLog) -> None:
        groups = broker_of(log.broker.running).groups
        steps = groups._load_steps = SuspendingQueue(2)
        groups.resign(0)
        groups.elect(log.partition, log.partition.replica.epoch)

        await change_while_suspended(change, log, steps)

        responses: list[Any] = []
        groups.read("g", fetches()).on_result(responses.append)
        if change in (compaction, disk_move):
            assert responses[0][0].offset == _NEWEST
        elif change is retention:
            assert responses[0][0].offset == -1
        else:
            assert responses[0].error is ErrorCode.NOT_COORDINATOR

    with_a_long_log(check)


@pytest.mark.parametrize("change", [change for change in _CHANGES if change is not compaction])
def test_compaction_keeps_the_last_value_and_leaves_no_files_behind(change: Change) -> None:
    async def check(log: LongLog) -> None:
        def is_copying() -> bool:
            return any(
                name.endswith(".cleaned") for name in log.broker.disk.list(log.partition.log.directory)
            )

        await log.configure("cleanup.policy", "compact,delete")
        await until(is_copying)

        await change(log)
        if change is disk_move:
            log.roll()  # the move has merged the segments

        if change is deletion:
            await asyncio.sleep(_SUSPENSION_S)
        else:
            await until(lambda: not is_copying() and log.partition.log.size < 100 * _TRANSACTIONS)

    with_a_long_log(check, {"log.cleaner.io.max.bytes.per.second": "20000"})


def successor_of(log: LongLog) -> LongLog:
    broker = next(broker for broker in log.cluster.brokers if broker.config.node_id == _FOLLOWER)
    return LongLog(log.cluster, broker, _NAME)


async def suspend_deep_truncation(log: LongLog, patch: pytest.MonkeyPatch) -> SuspendedFollower:
    """Make the former leader remove a record, with a replay that starts in the closed segment."""
    await role_change(log)
    follower = SuspendedFollower(patch)
    log.diverge()
    await until(follower.has_suspended)
    return follower


@each_follower_change
def test_a_truncation_completes_unless_the_follower_is_elected_first(
    change: Change, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def check(log: LongLog) -> None:
        end = log.partition.log.log_end_offset
        follower = await suspend_deep_truncation(log, monkeypatch)

        await change(log)
        if change is not deletion:  # a truncation that resumed by mistake would remove this marker too
            leader = log if change is reelection else successor_of(log)
            leader.bump_epoch(1)
            await asyncio.sleep(1)
        truncations = log.partition.log.truncations
        follower.resume.set()
        await asyncio.sleep(2)

        if change is reelection:
            log.record_offsets.append(end)
        is_abandoned = change in (deletion, disk_move, reelection)
        assert log.partition.log.truncations == truncations + (not is_abandoned)
        assert is_abandoned or truncations == 0, "no second truncation overtakes the first"
        if change is not deletion:
            assert_same_state(log, successor_of(log))

    with_a_long_log(check)


def assert_same_state(one: LongLog, other: LongLog) -> None:
    assert one.partition.log.log_end_offset == other.partition.log.log_end_offset
    assert one.partition.log.producers() == other.partition.log.producers()


def test_a_deep_truncation_does_not_delay_other_partitions(monkeypatch: pytest.MonkeyPatch) -> None:
    async def check(log: LongLog) -> None:
        await log.cluster.client.call(create_topic("other", assignment={0: [_FOLLOWER, _LEADER]}))
        follower = await suspend_deep_truncation(log, monkeypatch)

        async with Producer(**log.cluster.members.settings("writer")) as producer, asyncio.timeout(1):
            await producer.send("other", b"x")

        follower.resume.set()

    with_a_long_log(check)


@each_follower_change
def test_a_follower_that_catches_up_ends_in_the_same_state_as_the_leader(
    change: Change, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def check(log: LongLog) -> None:
        await role_change(log)
        leader = successor_of(log)
        await until(lambda: leader.partition.leader)
        follower = SuspendedFollower(monkeypatch)
        for epoch in range(1, 800):
            leader.bump_epoch(epoch)
        await until(follower.has_suspended)

        await change(log)
        follower.resume.set()
        await asyncio.sleep(2)

        if change is not deletion:
            assert_same_state(log, leader)
            assert (log.partition.log.log_end_offset == _NEWEST + 800) is (change is not reelection)

    with_a_long_log(check)
