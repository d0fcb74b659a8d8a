"""Tests for votes and pre-votes in each role (KIP-595, KIP-996)."""

from collections.abc import Callable
from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.wire.messages.fetch_request import FetchRequest
from ottla.protocol.wire.messages.vote_request import PartitionData, TopicData, VoteRequest
from ottla.protocol.wire.messages.vote_response import VoteResponse
from ottla.server.core.raft.effects import PersistQuorumState
from ottla.server.core.raft.election_state import decode_quorum_state
from ottla.server.core.raft.events import RequestFailed, ResignRequested, Ticked
from ottla.server.core.raft.roles.candidate import Candidate
from ottla.server.core.raft.roles.follower import Follower
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.roles.prospective import Prospective
from ottla.server.core.raft.roles.unattached import Unattached
from ottla.server.core.raft.rpcs.vote import handle_response
from ottla.server.core.raft.voters import ReplicaKey
from tests.server.core.raft.replica_in_memory import (
    CLUSTER,
    ReplicaInMemory,
    a_follower,
    a_leader,
    directory,
    fetch_response,
    only_partition,
    sent,
    vote_response,
)


def vote_request(
    epoch: int,
    *,
    candidate: int = 2,
    pre_vote: bool = False,
    last: tuple[int, int] = (0, 0),
    voter_id: int = 1,
    voter_directory: bytes = directory(1),
    cluster: str | None = CLUSTER,
    topic: str = METADATA_TOPIC,
) -> VoteRequest:
    partition = PartitionData(
        replica_epoch=epoch,
        replica_id=candidate,
        replica_directory_id=directory(max(candidate, 0)),
        voter_directory_id=voter_directory,
        last_offset_epoch=last[0],
        last_offset=last[1],
        pre_vote=pre_vote,
    )
    topics = [TopicData(topic_name=topic, partitions=[partition])]
    return VoteRequest(cluster_id=cluster, voter_id=voter_id, topics=topics)


def granted(replica: ReplicaInMemory, request: VoteRequest) -> bool:
    partition = replica.response_to(request).topics[0].partitions[0]
    assert partition.error_code == ErrorCode.NONE
    return bool(partition.vote_granted)


def unattached() -> ReplicaInMemory:
    """Return node 1 of three, with an empty log."""
    replica = ReplicaInMemory(1, (1, 2, 3))
    replica.start()
    return replica


def voted() -> ReplicaInMemory:
    replica = unattached()
    assert granted(replica, vote_request(1, candidate=2))
    return replica


def prospective() -> ReplicaInMemory:
    replica = unattached()
    replica.step(Ticked(), at_ms=1_000)
    assert isinstance(replica.core.replica.state, Prospective)
    return replica


def candidate() -> ReplicaInMemory:
    replica = unattached()
    (send, _) = sent(replica.step(Ticked(), at_ms=1_000), VoteRequest)
    replica.respond(send, vote_response(0, granted=True))
    assert isinstance(replica.core.replica.state, Candidate)
    return replica


def fresh_follower() -> ReplicaInMemory:
    return a_follower()[0]


def hearing_follower() -> ReplicaInMemory:
    replica, fetch = a_follower()
    replica.respond(fetch, fetch_response())
    return replica


def resigned() -> ReplicaInMemory:
    replica = a_leader()
    replica.step(ResignRequested(1))
    return replica


@pytest.mark.parametrize(
    ("state", "pre_vote", "vote"),
    [
        (unattached, True, True),
        (voted, True, False),
        (prospective, True, True),
        (fresh_follower, True, False),
        (hearing_follower, False, False),
        (candidate, True, False),
        (a_leader, False, False),
        (resigned, True, False),
    ],
)
def test_votes_are_granted_according_to_the_current_role(
    state: Callable[[], ReplicaInMemory], pre_vote: bool, vote: bool
) -> None:
    """Request the vote for node 3, whose log is always up to date."""
    replica = state()
    epoch = max(replica.core.epoch, 1)
    last = (epoch - 1, 1_000_000)
    if replica.core.replica.log.last_epoch == epoch:
        last = (epoch, 1_000_000)
    assert granted(state(), vote_request(epoch, candidate=3, pre_vote=True, last=last)) is pre_vote
    if last[0] < epoch:
        assert granted(state(), vote_request(epoch, candidate=3, last=last)) is vote


def test_a_candidate_with_an_older_log_is_denied_votes_and_pre_votes() -> None:
    replica = a_leader()
    replica.step(ResignRequested(1))
    assert not granted(replica, vote_request(2, pre_vote=True, last=(1, 0)))
    assert not granted(replica, vote_request(2, last=(1, 0)))
    assert granted(replica, vote_request(2, last=(1, 1)))


def test_a_vote_is_persisted_before_the_response_and_granted_again_on_retry() -> None:
    replica = unattached()
    effects = replica.ask(vote_request(1))
    kinds = [type(effect).__name__ for effect in effects]
    assert kinds.index("PersistQuorumState") < kinds.index("Respond")
    state = decode_quorum_state(replica.quorum_state or b"")
    assert (state.epoch, state.voted_key) == (1, ReplicaKey(2))
    assert not any(isinstance(effect, PersistQuorumState) for effect in replica.ask(vote_request(1)))
    assert granted(replica, vote_request(1))


def test_a_vote_survives_a_restart() -> None:
    replica = voted()
    replica.restart()
    assert granted(replica, vote_request(1, candidate=2))
    assert not granted(replica, vote_request(1, candidate=3))


def test_a_granted_vote_restarts_the_election_timeout() -> None:
    replica = unattached()
    replica.now_ms = 900
    replica.ask(vote_request(1))
    state: Any = replica.core.replica.state
    assert state.election_deadline_ms == 1_900


@pytest.mark.parametrize(
    ("request_", "error"),
    [
        (vote_request(5, last=(5, 1)), ErrorCode.INVALID_REQUEST),
        (vote_request(5, last=(6, 1), pre_vote=True), ErrorCode.INVALID_REQUEST),
        (vote_request(5, last=(0, -1)), ErrorCode.INVALID_REQUEST),
        (vote_request(5, last=(-1, 0)), ErrorCode.INVALID_REQUEST),
        (vote_request(5, candidate=-1), ErrorCode.INVALID_REQUEST),
        (vote_request(0, pre_vote=True), ErrorCode.FENCED_LEADER_EPOCH),
        (vote_request(5, voter_id=2), ErrorCode.INVALID_VOTER_KEY),
        (vote_request(5, voter_directory=directory(7)), ErrorCode.INVALID_VOTER_KEY),
    ],
)
def test_an_invalid_vote_request_gets_an_error_for_the_partition(
    request_: VoteRequest, error: ErrorCode
) -> None:
    partition = fresh_follower().response_to(request_).topics[0].partitions[0]
    assert (partition.error_code, partition.vote_granted) == (error, False)


@pytest.mark.parametrize(
    ("request_", "error"),
    [
        (vote_request(5, cluster="other"), ErrorCode.INCONSISTENT_CLUSTER_ID),
        (vote_request(5, topic="other"), ErrorCode.INVALID_REQUEST),
    ],
)
def test_a_request_for_another_quorum_gets_a_top_level_error(request_: VoteRequest, error: ErrorCode) -> None:
    response = unattached().response_to(request_)
    assert (response.error_code, response.topics) == (error, [])


def test_a_newer_epoch_is_adopted_even_if_the_request_is_addressed_to_another_voter() -> None:
    replica = unattached()
    replica.ask(vote_request(5, voter_id=2))
    assert replica.core.epoch == 5
    assert decode_quorum_state(replica.quorum_state or b"").epoch == 5


def test_requests_without_voter_id_and_cluster_id_are_valid() -> None:
    assert granted(unattached(), vote_request(5, voter_id=-1, voter_directory=bytes(16), cluster=None))


def test_vote_responses_name_the_leader_and_version_1_adds_its_address() -> None:
    replica = fresh_follower()
    for version in (0, 1, 2):
        response: Any = replica.response_to(vote_request(1, pre_vote=version == 2), version)
        assert response.topics[0].partitions[0].leader_id == 2
        assert [(node.node_id, node.host) for node in response.node_endpoints] == (
            [(2, "host2")] if version else []
        )
        response.write(bytearray(), version)


def test_a_pre_vote_precedes_a_new_epoch() -> None:
    replica = unattached()
    asked = sent(replica.step(Ticked(), at_ms=1_000), VoteRequest)
    assert [send.destination.node_id for send in asked] == [2, 3]
    partition = only_partition(asked[0].request)
    assert (partition.pre_vote, partition.replica_epoch) == (True, 0)
    (again, _) = sent(replica.respond(asked[0], vote_response(0, granted=True)), VoteRequest)
    partition = only_partition(again.request)
    assert (partition.pre_vote, partition.replica_epoch) == (False, 1)


def test_a_lost_pre_vote_does_not_change_the_epoch() -> None:
    replica = unattached()
    for send in sent(replica.step(Ticked(), at_ms=1_000), VoteRequest):
        replica.respond(send, vote_response(0, granted=False))
    assert isinstance(replica.core.replica.state, Unattached)
    assert replica.core.epoch == 0


def test_a_follower_that_loses_its_pre_vote_continues_to_follow() -> None:
    replica = hearing_follower()
    asked = sent(replica.step(Ticked(), at_ms=2_000), VoteRequest)
    assert len(asked) == 2
    effects = [effect for send in asked for effect in replica.respond(send, _refusal(leader_id=2))]
    assert isinstance(replica.core.replica.state, Follower)
    assert sent(effects, FetchRequest)


def test_the_fetch_timeout_still_applies_after_losing_an_early_pre_vote() -> None:
    replica, fetch = a_follower()
    (again,) = sent(replica.respond(fetch, fetch_response()), FetchRequest)
    asked = sent(
        replica.step(RequestFailed(again.correlation_id, ErrorCode.BROKER_NOT_AVAILABLE), at_ms=300),
        VoteRequest,
    )
    for send in asked:
        replica.respond(send, _refusal(leader_id=2))
    assert not sent(replica.step(Ticked(), at_ms=1_999), VoteRequest)
    assert sent(replica.step(Ticked(), at_ms=2_000), VoteRequest)


def test_the_election_starts_anyway_if_a_voter_does_not_support_pre_votes() -> None:
    replica = unattached()
    (send, _) = sent(replica.step(Ticked(), at_ms=1_000), VoteRequest)
    replica.step(RequestFailed(send.correlation_id, ErrorCode.UNSUPPORTED_VERSION))
    assert isinstance(replica.core.replica.state, Candidate)
    assert replica.core.epoch == 1


def test_a_candidate_that_receives_no_responses_starts_another_pre_vote() -> None:
    replica = candidate()
    replica.step(Ticked(), at_ms=2_000)
    assert isinstance(replica.core.replica.state, Prospective)


def test_a_candidate_with_a_majority_becomes_leader() -> None:
    assert isinstance(a_leader().core.replica.state, Leader)


def _refusal(leader_id: int) -> Any:
    response = vote_response(1, granted=False)
    response.topics[0].partitions[0].leader_id = leader_id
    return response


@pytest.mark.parametrize(
    ("rival", "last", "goes_first"), [(0, (0, 0), True), (2, (0, 0), False), (2, (0, 1), True)]
)
def test_a_prospective_voter_delays_its_election_for_a_better_candidate(
    rival: int, last: tuple[int, int], goes_first: bool
) -> None:
    replica = unattached()
    (send, _) = sent(replica.step(Ticked(), at_ms=1_000), VoteRequest)
    assert granted(replica, vote_request(0, candidate=rival, pre_vote=True, last=last))
    replica.respond(send, vote_response(0, granted=True))
    assert isinstance(replica.core.replica.state, Prospective if goes_first else Candidate)
    replica.step(Ticked(), at_ms=1_250)
    assert isinstance(replica.core.replica.state, Candidate)


def test_a_candidate_needs_a_majority_of_five_voters() -> None:
    replica = ReplicaInMemory(1, (1, 2, 3, 4, 5))
    replica.start()
    first, second, *_ = sent(replica.step(Ticked(), at_ms=1_000), VoteRequest)
    replica.respond(first, vote_response(0, granted=True))
    first, second, *_ = sent(replica.respond(second, vote_response(0, granted=True)), VoteRequest)

    replica.respond(first, vote_response(1, granted=True))
    assert replica.core.replica.state.leader_id is None

    replica.respond(second, vote_response(1, granted=True))
    assert isinstance(replica.core.replica.state, Leader)


def test_a_pre_vote_does_not_use_up_the_vote() -> None:
    replica = unattached()
    assert granted(replica, vote_request(1, candidate=2, pre_vote=True))

    assert granted(replica, vote_request(1, candidate=3))


def test_a_rejected_candidate_does_not_use_up_the_vote() -> None:
    replica = resigned()
    assert not granted(replica, vote_request(2, candidate=2, last=(1, 0)))

    assert granted(replica, vote_request(2, candidate=3, last=(1, 1)))


@pytest.mark.parametrize(
    ("pre_vote", "last"), [(True, (0, 0)), (False, (1, 1))], ids=["older log", "real vote"]
)
def test_only_a_granted_pre_vote_delays_the_election(pre_vote: bool, last: tuple[int, int]) -> None:
    replica = resigned()
    replica.step(Ticked(), at_ms=2_000)
    (send, _) = sent(replica.step(Ticked(), at_ms=3_000), VoteRequest)
    assert granted(replica, vote_request(2, candidate=0, pre_vote=pre_vote, last=last)) is not pre_vote

    replica.respond(send, vote_response(2, granted=True))

    assert isinstance(replica.core.replica.state, Candidate)


def test_a_response_that_rejects_the_pre_vote_version_starts_one_election() -> None:
    replica = prospective().core.replica
    unsupported = VoteResponse(error_code=ErrorCode.UNSUPPORTED_VERSION)

    assert handle_response(replica, 2, unsupported)
    assert not handle_response(replica, 2, unsupported)
    assert isinstance(replica.state, Candidate)
    assert replica.state.epoch == 1


def test_a_prospective_voter_follows_the_leader_that_a_response_names() -> None:
    replica = prospective().core.replica
    response = vote_response(0, granted=False)
    only_partition(response).leader_id = 3

    assert handle_response(replica, 2, response)
    assert isinstance(replica.state, Follower)


def test_a_vote_from_an_earlier_epoch_is_not_counted() -> None:
    replica = candidate().core.replica

    assert handle_response(replica, 2, vote_response(0, granted=True))
    assert isinstance(replica.state, Candidate)


@pytest.mark.parametrize("fault", ["top-level error", "partition error", "other topic"])
def test_a_vote_in_a_faulty_response_is_requested_again_instead_of_counted(fault: str) -> None:
    replica = candidate().core.replica
    response = vote_response(1, granted=True)
    if fault == "top-level error":
        response.error_code = ErrorCode.INCONSISTENT_CLUSTER_ID
    elif fault == "partition error":
        only_partition(response).error_code = ErrorCode.UNKNOWN_SERVER_ERROR
    else:
        response.topics[0].topic_name = "other"

    assert not handle_response(replica, 2, response)
    assert isinstance(replica.state, Candidate)
