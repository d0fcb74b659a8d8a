"""Tests for a follower that is sent batches that it can't append."""

import pytest

from ottla.protocol.ids import LeaderEpoch
from ottla.server.core.replication.follower import Append, FollowerReplica
from ottla.server.runtime.partitions.follower_effects import apply_effects
from ottla.server.runtime.partitions.partition import Partition
from tests.server.core.log.a_log import at, values
from tests.server.core.log.memory_disk import MemoryDisk
from tests.server.core.log.test_following import copied
from tests.server.core.replication.a_partition import a_state
from tests.server.runtime.test_gaps_after_a_crash import ORDERS, a_directory, partitions_in

_EPOCH = LeaderEpoch(5)


def after_appending(*responses: bytearray) -> Partition:
    """Return a follower that was sent these records. Its segments hold 260 bytes."""
    disk = MemoryDisk()
    partition = partitions_in(a_directory(disk)).follow(
        ORDERS, 0, a_state(leader=2, leader_epoch=_EPOCH), at()
    )
    assert partition is not None
    assert isinstance(partition.replica, FollowerReplica)
    for records in responses:
        disk.run_steps(apply_effects(partition, partition.replica, [Append(bytes(records))], at()))
    return partition


@pytest.mark.parametrize(
    "unsound",
    [copied(b"b", base=1).replace(b"b\x00", b"c\x00"), copied(b"b", b"c", base=0)],
    ids=["a wrong checksum", "an offset that the log already has"],
)
def test_an_unsound_batch_is_logged_and_fetched_again_after_a_backoff(
    unsound: bytearray, caplog: pytest.LogCaptureFixture
) -> None:
    partition = after_appending(copied(b"a", base=0), unsound)
    assert values(partition.log) == [b"a"]
    assert "Found invalid messages during fetch for partition orders-0" in caplog.text
    assert isinstance(partition.replica, FollowerReplica)
    assert partition.replica.position(at()) is None
    assert partition.replica.position(at(60_000)) is not None


def test_nothing_is_appended_after_a_batch_from_a_later_epoch() -> None:
    value = b"x" * 150  # each batch is appended separately, because two don't fit in a segment
    first, later, last = (copied(value, base=base, epoch=_EPOCH + base % 2) for base in range(3))
    assert after_appending(first + later + last).log.log_end_offset == 1
