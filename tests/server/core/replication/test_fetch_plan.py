"""Tests for how a replica plans its response to a single-partition fetch, before reading any records."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import LeaderEpoch
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.replication.config import RACK_AWARE, ReplicationConfig
from ottla.server.core.replication.fetch_plan import (
    FetchingFollower,
    FetchParams,
    read_end,
    rejected_read_result,
)
from ottla.server.core.replication.fetch_sessions import FetchResult, RequestedPartition
from ottla.server.core.replication.throttle import Throttle
from tests.server.core.log.a_log import a_batch, a_log, at
from tests.server.core.replication.a_partition import EPOCH, Cluster, a_leader

LEADER_EPOCH = 5
CONSUMER = FetchParams(1, 1_000_000, 0, read_committed=False)


def follower(broker: int) -> FetchParams:
    return CONSUMER._replace(follower=FetchingFollower(broker, EPOCH))


def requested(offset: int = 0, *, leader_epoch: int = -1, last_epoch: int = -1) -> RequestedPartition:
    return RequestedPartition("orders", bytes(16), 0, 1_000_000, offset, leader_epoch, 0, last_epoch)


@pytest.fixture
def log() -> PartitionLog:
    """A log with the offsets 0 to 2, all of the same leader epoch."""
    log = a_log()
    for _ in range(3):
        log.append(bytearray(a_batch(b"x")), leader_epoch=LeaderEpoch(LEADER_EPOCH), now=at())
    return log


@pytest.mark.parametrize(
    ("named", "error"), [(4, ErrorCode.FENCED_LEADER_EPOCH), (6, ErrorCode.UNKNOWN_LEADER_EPOCH)]
)
def test_a_fetch_with_a_mismatched_leader_epoch_fails(
    log: PartitionLog, named: int, error: ErrorCode
) -> None:
    fetch = requested(leader_epoch=named)
    result = rejected_read_result(a_leader(), log, fetch, CONSUMER, ReplicationConfig())
    assert result == FetchResult(fetch, error)


def test_a_follower_that_is_ahead_of_the_leader_must_truncate(log: PartitionLog) -> None:
    fetch = requested(offset=7, last_epoch=LEADER_EPOCH)
    result = rejected_read_result(a_leader(), log, fetch, follower(2), ReplicationConfig())
    assert result == FetchResult(fetch, diverging=(LEADER_EPOCH, 3))


def test_a_consumer_is_redirected_to_the_follower_in_its_rack(log: PartitionLog) -> None:
    cluster = Cluster()
    cluster.change(2, rack="near")
    leader = a_leader(cluster=cluster)
    leader._followers[2].record_fetch(3, 0, EPOCH, 3, 0)
    config = ReplicationConfig(replica_selector_class=RACK_AWARE)
    result = rejected_read_result(leader, log, requested(), CONSUMER._replace(rack="near"), config)
    assert result == FetchResult(requested(), preferred_replica=2)


def test_consumers_read_only_committed_records_but_followers_read_everything(log: PartitionLog) -> None:
    leader = a_leader(log_end=3, high_watermark=1)
    assert [read_end(leader, log, params, None, 0) for params in (CONSUMER, follower(2))] == [1, 3]


def test_an_exceeded_throttle_blocks_only_out_of_sync_followers(log: PartitionLog) -> None:
    throttle = Throttle(windows=11, window_ms=1_000)
    throttle.bytes_per_s = 1
    throttle.record(1_000, now_ms=0)
    leader = a_leader(isr=(1, 2), log_end=3)
    assert [read_end(leader, log, follower(broker), throttle, 0) for broker in (2, 3)] == [3, None]
