"""Tests for Fetch on the follower: records, truncation, snapshots and errors."""

from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import fetch_response as fetch_messages
from ottla.protocol.wire.messages import fetch_snapshot_response as snapshot_messages
from ottla.protocol.wire.messages.fetch_request import FetchRequest
from ottla.protocol.wire.messages.fetch_snapshot_request import FetchSnapshotRequest
from ottla.protocol.wire.messages.vote_request import VoteRequest
from ottla.server.core.raft.batches import PreparedBatch
from ottla.server.core.raft.config import QuorumConfig
from ottla.server.core.raft.control_records import (
    control_records_batch,
    kraft_version_record,
    voter_set_record,
)
from ottla.server.core.raft.core import RaftCore
from ottla.server.core.raft.effects import (
    Append,
    BatchesRejected,
    CompleteSnapshot,
    DiscardSnapshot,
    HighWatermarkAdvanced,
    LoadSnapshot,
    LogMessage,
    RestartLogAt,
    Send,
    SyncLog,
    TruncateTo,
    WriteSnapshotChunk,
)
from ottla.server.core.raft.events import Fsynced, RequestFailed, ResponseReceived, Started, Ticked
from ottla.server.core.raft.log_view import LogView
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.replica import DivergedHistory, InconsistentQuorum
from ottla.server.core.raft.rpcs.replication import handle_response
from ottla.server.core.raft.snapshots import snapshot_content
from ottla.server.core.raft.voter_history import VoterHistory
from ottla.server.core.state_machine.now import Now
from tests.server.core.raft.replica_in_memory import (
    CountedEntropy,
    ReplicaInMemory,
    a_follower,
    dynamic_voters,
    fetch_response,
    identity,
    only_partition,
    records,
    sent,
    static_voters,
)

SNAPSHOT = EpochAndOffset(epoch=1, offset=10)


def batch(offset: int, *values: str, epoch: int = 1) -> bytes:
    prepared: PreparedBatch = records(*values)
    return prepared.at(offset, epoch)


def next_fetch(replica: ReplicaInMemory, fetch: Send, response: fetch_messages.FetchResponse) -> Send:
    (again,) = sent(replica.respond(fetch, response), FetchRequest)
    return again


def position(fetch: Send) -> tuple[int, int, int]:
    partition = only_partition(fetch.request)
    return partition.fetch_offset, partition.last_fetched_epoch, partition.high_watermark


def test_batches_are_appended_unchanged_and_synced_before_the_next_fetch() -> None:
    replica, fetch = a_follower()
    replica.syncs_at_once = False
    data = batch(0, "a") + batch(1, "b", "c")
    effects = replica.respond(fetch, fetch_response(records=data, high_watermark=2))
    assert [effect.data for effect in effects if isinstance(effect, Append)] == [
        batch(0, "a"),
        batch(1, "b", "c"),
    ]
    assert HighWatermarkAdvanced(2) in effects
    assert effects[-1] == SyncLog()
    assert not sent(effects, FetchRequest)
    (again,) = sent(replica.step(Fsynced()), FetchRequest)
    assert position(again) == (3, 1, 2)


def test_the_follower_high_watermark_never_exceeds_its_log_end() -> None:
    replica, fetch = a_follower()
    replica.respond(fetch, fetch_response(records=batch(0, "a"), high_watermark=100))
    assert replica.core.high_watermark == 1


def test_a_response_without_a_high_watermark_does_not_lower_it() -> None:
    replica, fetch = a_follower()
    fetch = next_fetch(replica, fetch, fetch_response(records=batch(0, "a"), high_watermark=1))
    next_fetch(replica, fetch, fetch_response(high_watermark=-1))
    assert replica.core.high_watermark == 1


@pytest.mark.parametrize(
    "data",
    [
        batch(1, "gap"),
        batch(0, "newer than the leader", epoch=2),
        batch(0, "damaged")[:-2] + b"\xff\x00",
    ],
    ids=["gap", "epoch", "damage"],
)
def test_non_contiguous_batches_are_fetched_again(data: bytes) -> None:
    replica, fetch = a_follower()
    effects = replica.respond(fetch, fetch_response(records=data + batch(1, "behind")))
    assert any(isinstance(effect, BatchesRejected) for effect in effects)
    assert not any(isinstance(effect, Append) for effect in effects)
    assert position(sent(effects, FetchRequest)[0])[0] == 0


def test_an_incomplete_batch_is_fetched_again() -> None:
    replica, fetch = a_follower()
    again = next_fetch(replica, fetch, fetch_response(records=batch(0, "a") + batch(1, "b")[:-3]))
    assert position(again)[:2] == (1, 1)


def test_a_diverging_log_is_truncated_to_the_last_common_offset() -> None:
    replica, fetch = a_follower()
    fetch = next_fetch(replica, fetch, fetch_response(records=batch(0, "a") + batch(1, "b")))
    diverging = fetch_messages.EpochEndOffset(epoch=1, end_offset=1)
    effects = replica.respond(fetch, fetch_response(diverging_epoch=diverging))
    assert TruncateTo(1) in effects
    assert position(sent(effects, FetchRequest)[0])[:2] == (1, 1)


def test_committed_records_are_never_truncated() -> None:
    replica, fetch = a_follower()
    fetch = next_fetch(
        replica, fetch, fetch_response(records=batch(0, "a") + batch(1, "b"), high_watermark=2)
    )
    diverging = fetch_messages.EpochEndOffset(epoch=1, end_offset=1)
    with pytest.raises(DivergedHistory, match="truncation to offset 1, which is below the current high"):
        replica.respond(fetch, fetch_response(diverging_epoch=diverging))


def test_a_follower_follows_the_leader_of_a_newer_epoch() -> None:
    replica, fetch = a_follower(leader_id=2, epoch=1)
    refused = fetch_response(3, 4, error_code=ErrorCode.FENCED_LEADER_EPOCH)
    again = next_fetch(replica, fetch, refused)
    assert (again.destination.node_id, replica.core.epoch) == (3, 4)


def test_a_response_from_an_earlier_epoch_is_ignored() -> None:
    replica, fetch = a_follower(leader_id=2, epoch=4)
    replica.respond(fetch, fetch_response(2, 3, records=batch(0, "a", epoch=3)))
    assert replica.core.log_end_offset == 0


def test_other_nodes_are_asked_if_the_leader_does_not_respond() -> None:
    replica, fetch = a_follower()
    failed = replica.step(RequestFailed(fetch.correlation_id, ErrorCode.BROKER_NOT_AVAILABLE))
    (asked,) = sent(failed, FetchRequest)
    assert asked.destination.node_id < 0


def test_an_unexpected_invalid_request_error_stops_the_node() -> None:
    replica, fetch = a_follower()
    with pytest.raises(InconsistentQuorum, match="invalid request"):
        replica.respond(fetch, fetch_response(error_code=ErrorCode.INVALID_REQUEST))


def test_a_voter_starts_a_pre_vote_after_the_fetch_timeout() -> None:
    replica, _ = a_follower()
    replica.step(Ticked(), at_ms=1_999)
    assert replica.core.leader_id == 2
    effects = replica.step(Ticked(), at_ms=2_000)
    assert any(type(send.request).__name__ == "VoteRequest" for send in effects if isinstance(send, Send))


def test_a_voter_starts_a_pre_vote_if_it_can_no_longer_connect_to_the_leader() -> None:
    replica, fetch = a_follower()
    (again,) = sent(replica.respond(fetch, fetch_response()), FetchRequest)
    assert sent(
        replica.step(RequestFailed(again.correlation_id, ErrorCode.BROKER_NOT_AVAILABLE)), VoteRequest
    )


def test_a_voter_waits_a_second_after_the_leader_has_closed_the_connection() -> None:
    replica, fetch = a_follower()
    (again,) = sent(replica.respond(fetch, fetch_response()), FetchRequest)
    replica.step(RequestFailed(again.correlation_id, ErrorCode.NETWORK_EXCEPTION))
    assert not sent(replica.step(Ticked(), at_ms=999), VoteRequest)
    assert sent(replica.step(Ticked(), at_ms=1_000), VoteRequest)


def test_a_voter_waits_for_the_fetch_timeout_if_dead_leader_detection_is_off() -> None:
    for error, detects in ((ErrorCode.REQUEST_TIMED_OUT, True), (ErrorCode.BROKER_NOT_AVAILABLE, False)):
        replica, fetch = a_follower(detects_dead_leader=detects)
        (again,) = sent(replica.respond(fetch, fetch_response()), FetchRequest)
        replica.step(RequestFailed(again.correlation_id, error))
        assert not sent(replica.step(Ticked(), at_ms=1_999), VoteRequest)
        assert sent(replica.step(Ticked(), at_ms=2_000), VoteRequest)


def test_a_broker_fetches_without_syncing_first() -> None:
    broker = RaftCore(
        identity(7, (1, 2), can_become_voter=False),
        QuorumConfig(),
        CountedEntropy(),
        LogView.recovered(0, 0, [], {}),
        VoterHistory(static_voters(1, 2)),
        None,
    )
    (asked,) = sent(broker.step(Started(), Now(0, 0)), FetchRequest)
    assert asked.destination.node_id == -2
    refused = fetch_response(2, 3, error_code=ErrorCode.NOT_LEADER_OR_FOLLOWER)
    refused.node_endpoints = [fetch_messages.NodeEndpoint(node_id=2, host="elsewhere", port=5)]
    effects = broker.step(received(asked, refused), Now(5, 5))
    (fetch,) = sent(effects, FetchRequest)
    assert fetch.destination == (2, "elsewhere", 5)
    effects = broker.step(received(fetch, fetch_response(2, 3, records=batch(0, "a"))), Now(9, 9))
    assert SyncLog() not in effects
    assert sent(effects, FetchRequest)
    assert broker.step(Ticked(), Now(10**6, 0)) is not None
    assert broker.leader_id == 2


def received(send: Send, response: Message) -> ResponseReceived:
    return ResponseReceived(send.correlation_id, response)


def told_of_snapshot() -> tuple[ReplicaInMemory, Send]:
    """Return a follower that must fetch `SNAPSHOT`."""
    replica, fetch = a_follower()
    fetch = next_fetch(replica, fetch, fetch_response(records=batch(0, "a")))
    told = fetch_messages.SnapshotId(end_offset=SNAPSHOT.offset, epoch=SNAPSHOT.epoch)
    (asked,) = sent(replica.respond(fetch, fetch_response(snapshot_id=told)), FetchSnapshotRequest)
    return replica, asked


def chunk(
    content: bytes, position: int, size: int, **partition: Any
) -> snapshot_messages.FetchSnapshotResponse:
    told = snapshot_messages.PartitionSnapshot(
        snapshot_id=snapshot_messages.SnapshotId(end_offset=SNAPSHOT.offset, epoch=SNAPSHOT.epoch),
        current_leader=snapshot_messages.LeaderIdAndEpoch(leader_id=2, leader_epoch=1),
        size=len(content),
        position=position,
        unaligned_records=content[position : position + size],
        **partition,
    )
    return snapshot_messages.FetchSnapshotResponse(
        topics=[snapshot_messages.TopicSnapshot(name=METADATA_TOPIC, partitions=[told])]
    )


def a_snapshot() -> bytes:
    return b"".join(snapshot_content(SNAPSHOT, [], last_contained_log_timestamp_ms=1, now_ms=1))


def test_a_snapshot_is_fetched_in_parts_and_replaces_the_log() -> None:
    replica, asked = told_of_snapshot()
    content = a_snapshot()
    effects = replica.respond(asked, chunk(content, 0, 50))
    assert WriteSnapshotChunk(SNAPSHOT, 0, content[:50]) in effects
    (asked,) = sent(effects, FetchSnapshotRequest)
    assert only_partition(asked.request).position == 50
    effects = replica.respond(asked, chunk(content, 50, 10_000))
    wanted = [
        WriteSnapshotChunk(SNAPSHOT, 50, content[50:]),
        CompleteSnapshot(SNAPSHOT),
        RestartLogAt(SNAPSHOT, ()),
        LoadSnapshot(SNAPSHOT),
        HighWatermarkAdvanced(10),
    ]
    assert [effect for effect in effects if not isinstance(effect, LogMessage)][:5] == wanted
    assert position(sent(effects, FetchRequest)[0]) == (10, 1, 10)


@pytest.mark.parametrize("error", [ErrorCode.SNAPSHOT_NOT_FOUND, ErrorCode.POSITION_OUT_OF_RANGE])
def test_a_snapshot_download_is_cancelled_if_the_snapshot_is_deleted(error: ErrorCode) -> None:
    replica, asked = told_of_snapshot()
    effects = replica.respond(asked, chunk(b"", 0, 0, error_code=error))
    assert DiscardSnapshot(SNAPSHOT) in effects
    assert sent(effects, FetchRequest)


def test_a_snapshot_download_is_cancelled_if_the_snapshot_is_corrupt() -> None:
    replica, asked = told_of_snapshot()
    content = bytearray(a_snapshot())
    content[30] ^= 1
    effects = replica.respond(asked, chunk(bytes(content), 0, 10_000))
    assert DiscardSnapshot(SNAPSHOT) in effects
    assert sent(effects, FetchRequest)


def test_an_incomplete_snapshot_is_discarded_when_the_leader_changes() -> None:
    replica, asked = told_of_snapshot()
    replica.respond(asked, chunk(a_snapshot(), 0, 50))
    effects = replica.step(Ticked(), at_ms=10_000)
    assert DiscardSnapshot(SNAPSHOT) in effects


def test_the_first_fetch_names_the_replica_and_has_no_high_watermark() -> None:
    _, fetch = a_follower()

    assert isinstance(fetch.request, FetchRequest)
    assert fetch.request.replica_state.replica_id == 1
    assert position(fetch) == (0, 0, -1)


def test_a_high_watermark_of_zero_is_known() -> None:
    replica, fetch = a_follower()
    replica.respond(fetch, fetch_response(high_watermark=0))

    assert replica.core.high_watermark == 0


def test_each_response_restarts_the_fetch_timeout_even_if_its_records_are_null() -> None:
    replica, fetch = a_follower()
    response = fetch_response()
    response.responses[0].partitions[0].records = None
    replica.now_ms = 1_500
    replica.respond(fetch, response)

    assert not sent(replica.step(Ticked(), at_ms=3_499), VoteRequest)
    assert sent(replica.step(Ticked(), at_ms=3_500), VoteRequest)


def test_a_voter_keeps_following_a_leader_that_responds_after_a_closed_connection() -> None:
    replica, fetch = a_follower()
    fetch = next_fetch(replica, fetch, fetch_response())
    replica.step(RequestFailed(fetch.correlation_id, ErrorCode.NETWORK_EXCEPTION))

    assert handle_response(replica.core.replica, fetch_response())
    assert not sent(replica.step(Ticked(), at_ms=1_999), VoteRequest)


@pytest.mark.parametrize(
    "fault",
    ["top-level error", "partition error", "other topic", "two topics", "other partition", "two partitions"],
)
def test_the_records_in_a_faulty_response_are_fetched_again(fault: str) -> None:
    replica, _ = a_follower()
    response = fetch_response(records=batch(0, "a"))
    (topic,) = response.responses
    match fault:
        case "top-level error":
            response.error_code = ErrorCode.INCONSISTENT_CLUSTER_ID
        case "partition error":
            topic.partitions[0].error_code = ErrorCode.UNKNOWN_SERVER_ERROR
        case "other topic":
            topic.topic_id = ZERO
        case "two topics":
            response.responses = [topic, topic]
        case "other partition":
            topic.partitions[0].partition_index = 1
        case _:
            topic.partitions = [*topic.partitions, *topic.partitions]

    assert not handle_response(replica.core.replica, response)
    assert replica.core.log_end_offset == 0


def test_a_replica_without_a_leader_appends_nothing() -> None:
    replica = ReplicaInMemory(1, (1, 2, 3))
    replica.start()

    assert handle_response(replica.core.replica, fetch_response(-1, 0, records=batch(0, "a", epoch=0)))
    assert replica.core.log_end_offset == 0


@pytest.mark.parametrize(
    ("epoch", "end_offset", "truncated_to"),
    [
        pytest.param(2, 1, 1, id="the leader's epoch ends first"),
        pytest.param(2, 9, 2, id="the follower's epoch ends first"),
        pytest.param(3, 1, 2, id="the follower lacks the epoch"),
        pytest.param(0, 0, 0, id="no common epoch"),
        pytest.param(0, 1, 1, id="no common epoch, and the leader's log starts later"),
    ],
)
def test_the_truncation_offset_depends_on_where_the_diverging_epoch_ends(
    epoch: int, end_offset: int, truncated_to: int
) -> None:
    replica, fetch = a_follower(epoch=5)
    data = batch(0, "a", epoch=2) + batch(1, "b", epoch=2) + batch(2, "c", epoch=4)
    fetch = next_fetch(replica, fetch, fetch_response(epoch=5, records=data))

    diverging = fetch_messages.EpochEndOffset(epoch=epoch, end_offset=end_offset)
    replica.respond(fetch, fetch_response(epoch=5, diverging_epoch=diverging))

    assert replica.core.log_end_offset == truncated_to


@pytest.mark.parametrize(
    ("epoch", "end_offset", "is_fetched"), [(0, 0, True), (-1, 5, False), (1, -1, False)]
)
def test_a_snapshot_is_fetched_only_if_its_id_is_complete(
    epoch: int, end_offset: int, is_fetched: bool
) -> None:
    replica, fetch = a_follower()
    snapshot_id = fetch_messages.SnapshotId(end_offset=end_offset, epoch=epoch)

    effects = replica.respond(fetch, fetch_response(snapshot_id=snapshot_id))

    assert bool(sent(effects, FetchSnapshotRequest)) is is_fetched


def test_a_snapshot_is_not_fetched_twice() -> None:
    replica, asked = told_of_snapshot()
    (fetch,) = sent(replica.respond(asked, chunk(a_snapshot(), 0, 10_000)), FetchRequest)
    snapshot_id = fetch_messages.SnapshotId(end_offset=SNAPSHOT.offset, epoch=SNAPSHOT.epoch)

    assert not sent(replica.respond(fetch, fetch_response(snapshot_id=snapshot_id)), FetchSnapshotRequest)


def test_a_follower_adopts_new_voters_and_the_new_state_format_before_they_are_committed() -> None:
    replica, fetch = a_follower()
    before = replica.quorum_state
    upgrade = control_records_batch([kraft_version_record(1), voter_set_record(dynamic_voters(1, 2, 4))], 0)

    replica.respond(fetch, fetch_response(records=upgrade.at(0, 1)))

    assert sorted(replica.core.replica.voter_set.ids) == [1, 2, 4]
    assert replica.quorum_state != before
