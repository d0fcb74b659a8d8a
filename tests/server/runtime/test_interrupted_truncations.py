"""Tests for a follower that is killed at any write of a truncation, while its checkpoints are written too."""

from contextlib import suppress
from functools import partial
from itertools import count

import pytest

from ottla.protocol.ids import Offset
from ottla.server.core.log.leader_epochs import EpochStart
from ottla.server.core.log.producers.snapshots import SnapshotContent
from ottla.server.core.log.remote_prefix import RemotePrefix
from ottla.server.core.replication.follower import Append
from ottla.server.runtime.partitions.follower_effects import apply_effects
from tests.server.core.log.a_log import a_transactional_batch, at, put, put_each
from tests.server.core.log.crashing_disk import Crash, CrashingDisk
from tests.server.core.log.test_following import copied
from tests.server.core.replication.a_partition import a_state
from tests.server.runtime.test_gaps_after_a_crash import a_directory, follow, partitions_in

_TIERED = {"remote_storage_enable": True}


class SlowWorkers(CrashingDisk):
    """Changes a log's files only in `run_later`, so that a checkpoint can overtake them."""

    def change_later(self, *args):
        self._later.append(partial(super().change_later, *args))


class Follower:
    """A broker that has just started, and follows one partition."""

    def __init__(self, disk, **config):
        self.disk = disk
        self.directory = a_directory(disk, **config)
        disk.run_steps(self.directory.load(at()))
        self.partition = follow(partitions_in(self.directory), a_state(leader=2))
        self.log = self.partition.log

    def append(self, records):
        return apply_effects(self.partition, self.partition.replica, [Append(bytes(records))], at())

    def checkpoint(self):
        list(self.directory.checkpoint_steps())


def after_each_kill(fill, change, **config):
    """Yield the restarted follower for a kill at each write of `change`, and for one after it."""
    for checkpoints_meanwhile in (False, True):
        yield from _kills(fill, change, config, checkpoints_meanwhile)


def _kills(fill, change, config, checkpoints_meanwhile):
    for writes in count(1):
        disk = SlowWorkers()
        follower = Follower(disk, **config)
        fill(follower.log)
        follower.log.sync_later(lambda error: None)
        disk.run_later()
        follower.checkpoint()
        disk.run_later()

        disk.crash_at = disk.changes_made + writes
        with suppress(Crash):
            for _ in change(follower):
                if checkpoints_meanwhile:
                    follower.checkpoint()
                disk.run_later()
            disk.run_later()
        has_finished = disk.changes_made < disk.crash_at
        disk.revive()
        yield Follower(disk, **config)
        if has_finished:
            return


def truncate_to_1(follower):
    return follower.partition.truncate_to(Offset(1))


def restart_at_2(follower):
    return follower.partition.restart_at(Offset(2), ())


def restart_after_2_to_5(follower):
    prefix = RemotePrefix(Offset(2), Offset(5), [EpochStart(0, 2)], bytes(SnapshotContent().encode()))
    return follower.partition.restart_after(follower.partition.replica, prefix)


@pytest.mark.parametrize(("restart", "config"), [(restart_at_2, {}), (restart_after_2_to_5, _TIERED)])
def test_the_start_moves_past_diverged_records_only_once_they_are_gone(restart, config):
    """A follower takes the records below its start for committed, and would keep their open transaction."""

    def fill(log):
        put_each(log, [b"deleted"])
        put(log, a_transactional_batch(b"diverged", producer=7))
        log.advance_log_start(Offset(1))

    logs = [follower.log for follower in after_each_kill(fill, restart, **config)]
    assert {(log.log_start_offset, len(log.producers())) for log in logs} == {(1, 1), (1, 0), (2, 0)}


def test_a_log_that_is_truncated_below_its_start_does_not_skip_ahead_to_that_start():
    """This happens after the unclean election of a replica that has missed a deletion."""

    def fill(log):
        put_each(log, [b"a", b"b", b"c"])
        log.advance_log_start(Offset(2))

    followers = after_each_kill(fill, truncate_to_1)
    assert {follower.log.log_end_offset for follower in followers} == {3, 1}


def test_a_truncation_is_not_reported_as_a_loss_of_flushed_records():
    def fill(log):
        put_each(log, [b"a", b"b", b"c"])

    followers = list(after_each_kill(fill, truncate_to_1))
    assert {follower.log.log_end_offset for follower in followers} == {3, 1}
    assert not any(follower.directory.shortened for follower in followers)


def test_a_tiered_follower_resumes_inside_a_batch_although_its_start_was_not_checkpointed():
    disk = SlowWorkers()
    disk.run_steps(restart_at_2(Follower(disk, **_TIERED)))

    follower = Follower(disk, **_TIERED)
    disk.run_steps(follower.append(copied(b"deleted", b"kept", base=1)))
    assert (follower.log.log_start_offset, follower.log.log_end_offset) == (2, 3)


def test_a_start_inside_a_batch_survives_a_kill():
    disk = SlowWorkers()
    follower = Follower(disk)
    disk.run_steps(restart_at_2(follower))
    disk.run_steps(follower.append(copied(b"deleted", b"kept", base=1)))
    disk.run_later()

    assert Follower(disk).log.log_start_offset == 2
