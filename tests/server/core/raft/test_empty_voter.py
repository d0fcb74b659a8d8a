"""Tests that a static voter that started with an empty log supports only the best log."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.fetch_request import FetchRequest
from ottla.protocol.wire.messages.vote_request import VoteRequest
from ottla.protocol.wire.messages.vote_response import VoteResponse
from ottla.server.core.raft.effects import Effect, LogMessage, Send
from ottla.server.core.raft.events import Fsynced, RequestFailed, Ticked
from ottla.server.core.raft.roles.candidate import Candidate
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.roles.prospective import Prospective
from tests.server.core.raft.replica_in_memory import (
    ReplicaInMemory,
    fetch_request,
    fetch_response,
    records,
    sent,
    vote_response,
)
from tests.server.core.raft.test_vote import granted, vote_request

EMPTY, LAGGING, LATEST = (0, 0), (3, 50), (3, 60)
"""Log ends, as (epoch, offset)."""


def an_empty_voter(voters: int = 3) -> ReplicaInMemory:
    replica = ReplicaInMemory(1, range(1, voters + 1), is_cautious=True)
    replica.start()
    return replica


def supports(replica: ReplicaInMemory, candidate: int, log_end: tuple[int, int]) -> bool:
    return granted(replica, vote_request(4, candidate=candidate, last=log_end, pre_vote=True))


def start_pre_vote(replica: ReplicaInMemory) -> Send:
    return sent(replica.step(Ticked(), at_ms=replica.now_ms + 1_000), VoteRequest)[0]


def copy_two_records(replica: ReplicaInMemory, *, high_watermark: int) -> None:
    """Start the replica, which finds leader 2 and fetches the start of its log."""
    (search,) = sent(replica.start(), FetchRequest)
    (fetch,) = sent(replica.respond(search, fetch_response()), FetchRequest)
    replica.respond(fetch, fetch_response(records=records("a", "b").at(0, 1), high_watermark=high_watermark))
    assert replica.core.log_end_offset == 2


def errors(effects: list[Effect]) -> list[str]:
    return [effect.text for effect in effects if isinstance(effect, LogMessage) and effect.is_error]


@pytest.mark.parametrize("pre_vote", [False, True])
def test_an_empty_voter_never_supports_a_log_with_metadata_while_another_voter_is_down(
    pre_vote: bool,
) -> None:
    replica = an_empty_voter()
    replica.now_ms = 3_600_000
    assert not granted(replica, vote_request(4, last=LAGGING, pre_vote=pre_vote))


def test_an_empty_voter_supports_only_the_best_log_of_the_other_two() -> None:
    replica = an_empty_voter()
    assert not supports(replica, 2, LAGGING)
    assert supports(replica, 3, LATEST)
    assert not supports(replica, 2, LAGGING)


@pytest.mark.parametrize(("voters", "needed"), [(2, 1), (3, 2), (4, 2), (5, 3)])
def test_an_empty_voter_must_hear_from_a_majority_of_the_other_voters(voters: int, needed: int) -> None:
    replica = an_empty_voter(voters)
    results = [supports(replica, 2 + index, LATEST) for index in range(needed)]
    assert results == [False] * (needed - 1) + [True]


def test_a_voter_that_searches_for_the_leader_has_shown_its_log() -> None:
    replica = an_empty_voter()
    replica.ask(fetch_request(3, 0, epoch=0))
    assert supports(replica, 2, EMPTY)


@pytest.mark.parametrize("node_id", [-1, 1, 7], ids=["a tool", "its own id", "an observer"])
def test_only_the_other_voters_count_as_heard(node_id: int) -> None:
    replica = an_empty_voter()
    replica.ask(fetch_request(node_id, 0, epoch=0))
    assert not supports(replica, 2, LAGGING)


def test_an_empty_voter_supports_a_blank_log_after_ten_seconds() -> None:
    replica = an_empty_voter()
    replica.now_ms = 9_999
    assert not supports(replica, 2, EMPTY)
    replica.now_ms = 10_000
    assert supports(replica, 2, EMPTY)


def test_a_blank_log_is_never_supported_once_a_voter_has_shown_metadata() -> None:
    replica = an_empty_voter()
    supports(replica, 3, LATEST)
    replica.now_ms = 60_000
    assert not supports(replica, 2, EMPTY)


def test_a_first_leader_that_died_before_it_committed_anything_does_not_block_the_others() -> None:
    replica = an_empty_voter()
    supports(replica, 3, (1, 1))
    replica.now_ms = 10_000
    assert supports(replica, 2, EMPTY)


def test_a_voter_that_voted_in_the_first_election_has_nothing_to_catch_up_on() -> None:
    replica = an_empty_voter()
    replica.now_ms = 10_000
    assert granted(replica, vote_request(1, last=EMPTY))
    assert supports(replica, 2, LATEST)


def test_an_empty_voter_that_wins_a_pre_vote_stands_only_after_it_has_heard_from_the_others() -> None:
    replica = an_empty_voter()
    replica.ask(fetch_request(2, 0, epoch=0))
    replica.respond(start_pre_vote(replica), vote_response(0, granted=True))
    assert isinstance(replica.core.replica.state, Prospective)

    replica.ask(fetch_request(3, 0, epoch=0))
    assert replica.core.epoch == 1


@pytest.mark.parametrize("has_response", [False, True])
def test_an_empty_voter_does_not_stand_just_because_a_peer_lacks_pre_votes(has_response: bool) -> None:
    replica = an_empty_voter()
    send = start_pre_vote(replica)
    if has_response:
        replica.respond(send, VoteResponse(error_code=ErrorCode.UNSUPPORTED_VERSION))
    else:
        replica.step(RequestFailed(send.correlation_id, ErrorCode.UNSUPPORTED_VERSION))
    assert not isinstance(replica.core.replica.state, Candidate)


@pytest.mark.parametrize("high_watermark", [-1, 60])
def test_a_voter_that_restarts_before_it_has_caught_up_is_still_cautious(high_watermark: int) -> None:
    replica = ReplicaInMemory(1, (1, 2, 3), is_cautious=True)
    copy_two_records(replica, high_watermark=high_watermark)
    replica.restart()
    assert not supports(replica, 3, LAGGING)


def test_a_voter_that_has_caught_up_votes_as_usual_even_after_a_restart() -> None:
    replica = ReplicaInMemory(1, (1, 2, 3), is_cautious=True)
    copy_two_records(replica, high_watermark=2)
    assert supports(replica, 3, LAGGING)
    replica.restart()
    assert supports(replica, 3, LAGGING)


def test_a_voter_has_caught_up_only_once_its_log_is_synced() -> None:
    replica = ReplicaInMemory(1, (1, 2, 3), is_cautious=True)
    replica.syncs_at_once = False
    copy_two_records(replica, high_watermark=2)
    assert replica.is_catching_up
    replica.step(Fsynced())
    assert not replica.is_catching_up


def test_a_voter_with_a_restored_log_votes_as_usual() -> None:
    original = ReplicaInMemory(1, (1, 2, 3))
    copy_two_records(original, high_watermark=2)
    restored = ReplicaInMemory(1, (1, 2, 3), is_cautious=True)
    restored.batches = original.batches
    restored.restart()
    assert supports(restored, 3, LAGGING)


def test_a_single_voter_leads_at_once() -> None:
    replica = an_empty_voter(1)
    assert isinstance(replica.core.replica.state, Leader)


def test_a_voter_of_a_dynamic_quorum_votes_as_usual() -> None:
    replica = ReplicaInMemory(1, (1, 2, 3), dynamic=True, is_cautious=True)
    replica.start()
    assert supports(replica, 2, LAGGING)


def test_an_observer_is_not_marked_as_catching_up() -> None:
    replica = ReplicaInMemory(7, (1, 2, 3), is_cautious=True)
    replica.start()
    assert not replica.is_catching_up


def test_a_waiting_voter_names_the_missing_controller_and_says_how_to_continue_once_a_minute() -> None:
    replica = an_empty_voter()
    logged = {}
    for replica.now_ms in (9_000, 10_000, 11_000, 70_000):
        logged[replica.now_ms] = errors(replica.ask(vote_request(4, last=LAGGING, pre_vote=True)))

    assert [at_ms for at_ms, lines in logged.items() if lines] == [10_000, 70_000]
    (line,) = logged[10_000]
    assert "waiting for controller 3." in line
    assert "Start all the other controllers" in line
    assert "__cluster_metadata-0" in line
