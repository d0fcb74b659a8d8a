"""A leader starts its epoch, leads while a majority fetches, and announces its resignation."""

from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.wire.messages import begin_quorum_epoch_request as begin_messages
from ottla.protocol.wire.messages import end_quorum_epoch_request as end_messages
from ottla.protocol.wire.messages import end_quorum_epoch_response as ended_messages
from ottla.protocol.wire.messages.begin_quorum_epoch_request import BeginQuorumEpochRequest
from ottla.protocol.wire.messages.end_quorum_epoch_request import EndQuorumEpochRequest
from ottla.protocol.wire.messages.fetch_request import FetchRequest
from ottla.server.core.raft.effects import (
    BecameLeader,
    HighWatermarkAdvanced,
    LeaderChanged,
    LostLeadership,
    ShutdownCompleted,
)
from ottla.server.core.raft.events import ShutdownRequested, Ticked
from ottla.server.core.raft.replica import DivergedHistory
from ottla.server.core.raft.roles.follower import Follower
from ottla.server.core.raft.roles.prospective import Prospective
from ottla.server.core.raft.roles.resigned import Resigned
from ottla.server.core.raft.roles.unattached import Unattached
from ottla.server.core.raft.rpcs.quorum_epoch import election_backoff_ms
from ottla.server.core.raft.transitions import become_follower, maybe_transition
from ottla.server.core.raft.voters import Address, ReplicaKey
from tests.server.core.raft.replica_in_memory import (
    CLUSTER,
    LISTENER,
    ReplicaInMemory,
    a_follower,
    a_leader,
    directory,
    fetch_request,
    fetch_response,
    only_partition,
    sent,
)


def begin(
    leader_id: int, epoch: int, *, host: str | None = None, voter_id: int = 1
) -> BeginQuorumEpochRequest:
    partition = begin_messages.PartitionData(
        leader_id=leader_id, leader_epoch=epoch, voter_directory_id=directory(1)
    )
    endpoints = [begin_messages.LeaderEndpoint(name=LISTENER, host=host, port=1)] if host else []
    return BeginQuorumEpochRequest(
        cluster_id=CLUSTER,
        voter_id=voter_id,
        topics=[begin_messages.TopicData(topic_name=METADATA_TOPIC, partitions=[partition])],
        leader_endpoints=endpoints,
    )


def end(leader_id: int, epoch: int, *candidates: int) -> EndQuorumEpochRequest:
    named = [
        end_messages.ReplicaInfo(candidate_id=node, candidate_directory_id=directory(node))
        for node in candidates
    ]
    partition = end_messages.PartitionData(
        leader_id=leader_id, leader_epoch=epoch, preferred_candidates=named
    )
    return EndQuorumEpochRequest(
        cluster_id=CLUSTER, topics=[end_messages.TopicData(topic_name=METADATA_TOPIC, partitions=[partition])]
    )


def ended(epoch: int) -> ended_messages.EndQuorumEpochResponse:
    partition = ended_messages.PartitionData(leader_id=1, leader_epoch=epoch)
    return ended_messages.EndQuorumEpochResponse(
        topics=[ended_messages.TopicData(topic_name=METADATA_TOPIC, partitions=[partition])]
    )


def error_of(replica: ReplicaInMemory, request: Any) -> int:
    return int(replica.response_to(request).topics[0].partitions[0].error_code)


def test_a_controller_can_write_once_a_record_from_its_epoch_is_committed() -> None:
    leader = a_leader()
    assert leader.core.high_watermark is None
    effects = leader.ask(fetch_request(2, 1, last_epoch=1))
    assert effects[:3] == [
        HighWatermarkAdvanced(1),
        LeaderChanged(1, 1, leader.core.replica.identity.endpoints),
        BecameLeader(1),
    ]


def test_voters_that_do_not_fetch_get_repeated_begin_quorum_epoch_requests() -> None:
    leader = a_leader()
    leader.step(Ticked(), at_ms=2_000)
    leader.now_ms = 2_500
    leader.ask(fetch_request(2, 1, last_epoch=1))
    for at_ms, silent in ((3_000, 3), (4_000, 2)):
        effects = leader.step(Ticked(), at_ms=at_ms)
        told = [send.destination.node_id for send in sent(effects, BeginQuorumEpochRequest)]
        assert told == [silent]


def test_a_leader_resigns_if_a_majority_does_not_fetch() -> None:
    leader = a_leader()
    leader.now_ms = 3_000
    leader.ask(fetch_request(3, 1, last_epoch=1))
    leader.step(Ticked(), at_ms=5_999)
    assert leader.core.leader_id == 1
    effects = leader.step(Ticked(), at_ms=6_000)
    assert LostLeadership(1) in effects
    assert isinstance(leader.core.replica.state, Resigned)
    asked = sent(effects, EndQuorumEpochRequest)
    named = only_partition(asked[0].request).preferred_candidates
    assert [candidate.candidate_id for candidate in named] == [3, 2]


def test_a_leader_that_shuts_down_resigns_and_waits_for_the_next_leader() -> None:
    leader = a_leader()
    leader.ask(fetch_request(2, 1, last_epoch=1))
    asked = sent(leader.step(ShutdownRequested(5_000)), EndQuorumEpochRequest)
    assert [send.destination.node_id for send in asked] == [2, 3]
    for send in asked:
        assert not sent(leader.respond(send, ended(1)), EndQuorumEpochRequest)
    effects = leader.ask(begin(2, 2, host="host2"))
    assert ShutdownCompleted(in_order=True) in effects


def test_a_leader_without_a_successor_shuts_down_after_the_timeout() -> None:
    leader = a_leader()
    leader.step(ShutdownRequested(5_000))
    assert ShutdownCompleted(in_order=True) not in leader.step(Ticked(), at_ms=leader.now_ms + 4_999)
    assert ShutdownCompleted(in_order=False) in leader.step(Ticked(), at_ms=leader.now_ms + 1)


def test_a_restarted_leader_starts_as_resigned_and_later_begins_a_new_epoch() -> None:
    leader = a_leader()
    leader.restart()
    assert isinstance(leader.core.replica.state, Resigned)
    leader.step(Ticked(), at_ms=leader.now_ms + 1_000)
    assert leader.core.epoch == 2


def test_a_voter_follows_the_sender_of_begin_quorum_epoch() -> None:
    replica, fetch = a_follower(leader_id=3, epoch=4)
    assert (fetch.destination.node_id, fetch.destination.host) == (3, "host3")
    assert (replica.core.epoch, replica.core.leader_id) == (4, 3)


def test_voter_set_endpoints_are_used_if_the_request_has_none() -> None:
    replica = ReplicaInMemory(1, (1, 2, 3))
    replica.start()
    (fetch,) = sent(replica.ask(begin(2, 1)), FetchRequest)
    assert fetch.destination.host == "host2"


def test_a_leader_without_an_address_is_not_followed() -> None:
    replica = ReplicaInMemory(1, (1, 2, 3))
    replica.start()
    assert error_of(replica, begin(9, 1)) == ErrorCode.NONE
    assert isinstance(replica.core.replica.state, Unattached)


def test_requests_from_an_old_leader_are_fenced() -> None:
    replica, _ = a_follower(epoch=4)
    assert error_of(replica, begin(3, 3)) == ErrorCode.FENCED_LEADER_EPOCH
    assert error_of(replica, end(3, 3)) == ErrorCode.FENCED_LEADER_EPOCH


def test_a_request_for_another_voter_is_rejected_but_its_leader_is_followed() -> None:
    replica, _ = a_follower(epoch=4)
    assert error_of(replica, begin(3, 5, voter_id=2)) == ErrorCode.INVALID_VOTER_KEY
    assert replica.core.leader_id == 3


def test_a_second_leader_in_the_same_epoch_is_rejected() -> None:
    replica, _ = a_follower(leader_id=2, epoch=4)
    assert error_of(replica, begin(3, 4, host="host3")) == ErrorCode.INVALID_REQUEST
    assert error_of(replica, end(3, 4)) == ErrorCode.INVALID_REQUEST
    assert replica.core.leader_id == 2


def test_a_request_cannot_make_its_receiver_the_leader() -> None:
    replica, _ = a_follower(leader_id=2, epoch=4)
    assert error_of(replica, begin(1, 5, host="host1")) == ErrorCode.INVALID_REQUEST


def test_a_response_naming_a_second_leader_in_the_same_epoch_stops_the_node() -> None:
    replica, fetch = a_follower(leader_id=2, epoch=4)
    told = fetch_response(3, 4, error_code=ErrorCode.FENCED_LEADER_EPOCH)
    with pytest.raises(DivergedHistory, match="inconsistent with current leader 2 and epoch 4"):
        replica.respond(fetch, told)


@pytest.mark.parametrize("epoch", [4, 5])
def test_a_former_leader_that_lost_its_disk_waits_for_the_next_leader(epoch: int) -> None:
    replica, fetch = a_follower(leader_id=2, epoch=4)
    replica.respond(fetch, fetch_response(1, epoch, error_code=ErrorCode.FENCED_LEADER_EPOCH))
    assert replica.core.leader_id != 1
    assert error_of(replica, begin(3, 6, host="host3")) == ErrorCode.NONE
    assert replica.core.leader_id == 3


def test_the_preferred_successor_starts_a_pre_vote_immediately() -> None:
    replica, fetch = a_follower()
    replica.respond(fetch, fetch_response())
    replica.ask(end(2, 1, 1, 3))
    assert isinstance(replica.core.replica.state, Prospective)


def test_the_next_successor_waits_before_its_pre_vote() -> None:
    replica, fetch = a_follower()
    replica.respond(fetch, fetch_response())
    replica.ask(end(2, 1, 3, 1))
    state = replica.core.replica.state
    assert isinstance(state, Follower)
    assert state.fetch_deadline_ms == 500


def test_each_successor_waits_twice_as_long_as_the_previous_one() -> None:
    keys = [ReplicaKey(node) for node in (1, 2, 3, 4)]
    waits = [election_backoff_ms(1_000, keys, ReplicaKey(node)) for node in (1, 2, 3, 4, 9)]
    assert waits == [0, 125, 250, 500, 1_000]


def test_a_request_for_another_quorum_gets_a_top_level_error() -> None:
    for request in (begin(2, 1), end(2, 1)):
        request.cluster_id = "other"
        assert a_follower()[0].response_to(request).error_code == ErrorCode.INCONSISTENT_CLUSTER_ID
        request.cluster_id, request.topics = CLUSTER, []
        assert a_follower()[0].response_to(request).error_code == ErrorCode.INVALID_REQUEST


@pytest.mark.parametrize("request_", [begin(2, 1), end(2, 1)])
def test_response_fields_depend_on_the_version(request_: Any) -> None:
    for version in (0, 1):
        response = a_follower()[0].response_to(request_, version)
        response.write(bytearray(), version)
        assert [node.node_id for node in response.node_endpoints] == ([2] if version else [])


def test_a_follower_learns_the_leader_address_for_its_current_listener() -> None:
    """The voter set has only the address on another listener, if the operator has replaced the listener."""
    replica = a_follower()[0].core.replica
    epoch, leader_id = replica.state.epoch, replica.state.leader_id
    assert leader_id is not None
    become_follower(replica, epoch, leader_id, {"OLD": Address("host", 1)})
    maybe_transition(replica, leader_id, epoch, {LISTENER: Address("host", 2)})
    assert replica.state.leader_endpoints[LISTENER] == ("host", 2)
