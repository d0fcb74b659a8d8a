"""Tests for Fetch on the leader: responses, parked requests and follower progress."""

from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import ZERO
from ottla.server.core.raft.effects import DeleteBefore, HighWatermarkAdvanced, Respond, RespondFromLog
from ottla.server.core.raft.events import (
    LogCleaned,
    Proposed,
    ResignRequested,
    ShutdownRequested,
    SnapshotCreated,
    Ticked,
)
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.roles.leader import Leader
from tests.server.core.raft.replica_in_memory import (
    ReplicaInMemory,
    a_follower,
    a_leader,
    fetch_request,
    records,
)


def a_leader_of_records() -> ReplicaInMemory:
    """Return the leader of epoch 1, with a LeaderChange at 0 and three records after it, all committed."""
    leader = a_leader()
    leader.ask(fetch_request(2, 1, last_epoch=1, max_wait_ms=0))
    leader.step(Proposed(leader.ticket(), 1, (records("a", "b", "c"),)))
    leader.ask(fetch_request(2, 4, last_epoch=1, max_wait_ms=0))
    assert leader.core.high_watermark == 4
    return leader


def partition_of(response: Any) -> Any:
    return response.responses[0].partitions[0]


def test_a_fetch_returns_all_records_up_to_the_log_end_immediately() -> None:
    leader = a_leader_of_records()
    (response,) = leader.ask(fetch_request(3, 1, last_epoch=1))
    assert isinstance(response, RespondFromLog)
    assert (response.offset, response.end_offset) == (1, 4)
    assert partition_of(response.response).high_watermark == 4


def test_a_fetch_at_the_log_end_waits_for_records() -> None:
    leader = a_leader_of_records()
    assert leader.ask(fetch_request(3, 4, last_epoch=1, high_watermark=4)) == []
    effects = leader.step(Proposed(leader.ticket(), 1, (records("d"),)))
    assert [effect.offset for effect in effects if isinstance(effect, RespondFromLog)] == [4]


def test_a_fetch_at_the_log_end_returns_empty_after_its_timeout() -> None:
    leader = a_leader_of_records()
    leader.ask(fetch_request(3, 4, last_epoch=1, high_watermark=4))
    assert leader.core.next_deadline() == leader.now_ms + 500
    (response,) = leader.step(Ticked(), at_ms=leader.now_ms + 500)
    assert isinstance(response, Respond)
    partition = partition_of(response.response)
    assert (partition.error_code, partition.records, partition.high_watermark) == (0, b"", 4)


def test_a_fetch_that_times_out_does_not_update_follower_progress() -> None:
    leader = a_leader_of_records()
    leader.ask(fetch_request(2, 4, last_epoch=1, high_watermark=4))
    state = leader.core.replica.state
    assert isinstance(state, Leader)
    before = (state.check_quorum_deadline_ms, state.voters[2].last_fetch_ms)
    leader.step(Ticked(), at_ms=leader.now_ms + 500)
    assert (state.check_quorum_deadline_ms, state.voters[2].last_fetch_ms) == before


def test_a_snapshot_older_than_the_log_start_is_removed() -> None:
    leader = a_leader_of_records()
    newer, older = EpochAndOffset(epoch=1, offset=4), EpochAndOffset(epoch=1, offset=1)
    leader.step(SnapshotCreated(newer, 100))
    leader.step(LogCleaned(newer))
    assert leader.step(SnapshotCreated(older, 100)) == [DeleteBefore(newer, (older,))]
    assert leader.core.replica.log.snapshot_sizes == {newer: 100}


def test_a_follower_with_a_stale_high_watermark_is_answered_immediately() -> None:
    leader = a_leader_of_records()
    (response,) = leader.ask(fetch_request(3, 4, last_epoch=1, high_watermark=3))
    assert isinstance(response, Respond)


def test_a_waiting_fetch_completes_when_the_high_watermark_advances() -> None:
    leader = a_leader_of_records()
    leader.step(Proposed(leader.ticket(), 1, (records("d"),)))
    assert leader.ask(fetch_request(8, 5, last_epoch=1, high_watermark=4)) == []
    effects = leader.ask(fetch_request(2, 5, last_epoch=1, high_watermark=4))
    assert effects[0] == HighWatermarkAdvanced(5)
    assert [type(effect) for effect in effects[1:]] == [Respond, Respond]


def test_the_high_watermark_is_unknown_until_a_record_from_the_current_epoch_commits() -> None:
    leader = a_leader()
    assert partition_of(leader.response_to(fetch_request(9, 0))).high_watermark == -1


def test_the_high_watermark_covers_records_replicated_to_a_majority() -> None:
    leader = a_leader(voter_ids=(1, 2, 3))
    leader.ask(fetch_request(2, 1, last_epoch=1, max_wait_ms=0))
    leader.step(Proposed(leader.ticket(), 1, (records("a", "b"),)))
    assert leader.core.high_watermark == 1
    leader.ask(fetch_request(3, 3, last_epoch=1, max_wait_ms=0))
    assert leader.core.high_watermark == 3


def test_observers_do_not_affect_the_high_watermark() -> None:
    leader = a_leader()
    leader.ask(fetch_request(9, 1, last_epoch=1, max_wait_ms=0))
    leader.ask(fetch_request(-1, 1, last_epoch=1, max_wait_ms=0))
    assert leader.core.high_watermark is None
    state = leader.core.replica.state
    assert isinstance(state, Leader)
    assert [key.node_id for key in state.observers] == [9]


def test_a_follower_with_a_diverging_log_gets_the_diverging_epoch() -> None:
    partition = partition_of(a_leader_of_records().response_to(fetch_request(3, 9, last_epoch=1)))
    assert (partition.diverging_epoch.epoch, partition.diverging_epoch.end_offset) == (1, 4)
    assert partition.error_code == ErrorCode.NONE


def test_records_in_a_diverging_log_do_not_advance_the_high_watermark() -> None:
    leader = a_leader()
    leader.response_to(fetch_request(2, 9, last_epoch=1))
    assert leader.core.high_watermark is None


def test_a_follower_that_is_behind_the_log_start_receives_the_snapshot_id() -> None:
    leader = a_leader_of_records()
    snapshot = EpochAndOffset(epoch=1, offset=4)
    leader.step(SnapshotCreated(snapshot, 100))
    leader.step(LogCleaned(snapshot))
    for offset, epoch in ((0, 0), (2, 1)):
        partition = partition_of(leader.response_to(fetch_request(3, offset, last_epoch=epoch)))
        assert (partition.snapshot_id.end_offset, partition.snapshot_id.epoch) == (4, 1)
        assert partition.log_start_offset == 4


@pytest.mark.parametrize(
    ("request_", "error"),
    [
        (fetch_request(2, -1), ErrorCode.INVALID_REQUEST),
        (fetch_request(2, 0, last_epoch=-1), ErrorCode.INVALID_REQUEST),
        (fetch_request(2, 0, last_epoch=2), ErrorCode.INVALID_REQUEST),
        (fetch_request(2, 0, max_wait_ms=-1), ErrorCode.INVALID_REQUEST),
        (fetch_request(2, 0, epoch=0), ErrorCode.FENCED_LEADER_EPOCH),
        (fetch_request(2, 0, epoch=2), ErrorCode.UNKNOWN_LEADER_EPOCH),
        (fetch_request(1, 1, last_epoch=1), ErrorCode.UNKNOWN_SERVER_ERROR),
    ],
)
def test_the_response_to_an_invalid_fetch_contains_the_leader(request_: Any, error: ErrorCode) -> None:
    response = a_leader().response_to(request_)
    partition = partition_of(response)
    assert partition.error_code == error
    assert (partition.current_leader.leader_id, partition.current_leader.leader_epoch) == (1, 1)
    assert [(node.node_id, node.host) for node in response.node_endpoints] == [(1, "host1")]


def test_a_response_from_a_follower_names_the_leader() -> None:
    response = a_follower(leader_id=2)[0].response_to(fetch_request(3, 0))
    assert partition_of(response).error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
    assert [(node.node_id, node.host) for node in response.node_endpoints] == [(2, "host2")]


def test_a_fetch_for_another_topic_or_cluster_gets_a_top_level_error() -> None:
    request = fetch_request(2, 0)
    request.cluster_id = "other"
    assert a_leader().response_to(request).error_code == ErrorCode.INCONSISTENT_CLUSTER_ID
    request = fetch_request(2, 0)
    request.topics[0].topic_id = ZERO
    assert a_leader().response_to(request).error_code == ErrorCode.INVALID_REQUEST
    request.topics = []
    assert a_leader().response_to(request).error_code == ErrorCode.INVALID_REQUEST


def test_waiting_fetches_are_rejected_when_the_leader_resigns_or_leaves() -> None:
    for event in (ResignRequested(1), ShutdownRequested(1_000)):
        leader = a_leader_of_records()
        leader.ask(fetch_request(3, 4, last_epoch=1, high_watermark=4))
        responses = [effect for effect in leader.step(event) if isinstance(effect, Respond)]
        assert [partition_of(response.response).error_code for response in responses] == [
            ErrorCode.NOT_LEADER_OR_FOLLOWER
        ]


def test_responses_include_endpoints_from_version_17_onwards() -> None:
    for version in range(13, 19):
        response = a_leader().response_to(fetch_request(9, 0), version)
        assert [node.node_id for node in response.node_endpoints] == ([1] if version >= 17 else [])
        response.write(bytearray(), version)
