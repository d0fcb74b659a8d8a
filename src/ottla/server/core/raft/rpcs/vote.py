"""Vote (52), versions 0-2: votes (KIP-595) and, since version 2, pre-votes (KIP-996).

An election must produce at most one leader per epoch, and that leader must hold every committed record. Both
guarantees rely on the fact that any two majorities share a voter.

Invariants:

- A replica votes for only one candidate per epoch, and the vote is on disk before the response is sent.
- The candidate's log must be at least as up to date as the voter's. The last epoch is compared first, and the
  end offset breaks a tie. A voter that may have lost its log applies a stricter rule (see `empty_voter.py`).
- A pre-vote only asks whether the candidate could win. It isn't stored, and doesn't use up the real vote.

For example, A and B have committed up to offset 100 in epoch 4, while C is at 90. When A fails, B rejects C
but C accepts B, so the ten records survive. B would also reject a log that ends at 120 in epoch 3: that log
is longer, but lacks everything that was committed in epoch 4.

Keeping the vote only in memory isn't enough. B could vote for A, restart, and vote for C in the same epoch. A
and C would then each have a majority, and write different records under the same epoch and offsets.
"""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import vote_request, vote_response
from ottla.server.core.raft import empty_voter
from ottla.server.core.raft.effects import LogMessage, Respond
from ottla.server.core.raft.events import RequestReceived
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.replica import Replica
from ottla.server.core.raft.roles.candidate import Candidate
from ottla.server.core.raft.roles.prospective import Prospective
from ottla.server.core.raft.roles.unattached import Unattached
from ottla.server.core.raft.rpcs.envelope import (
    PARTITION,
    error_of,
    handle_common_response,
    handle_top_level_error,
    has_valid_cluster_id,
    is_for_this_replica,
    leader_id_or_none,
    leader_nodes,
    leadership_in,
    only_partition,
    validate_voter_only_request,
)
from ottla.server.core.raft.transitions import (
    add_vote,
    become_candidate,
    become_leader,
    become_unattached,
    handle_lost_pre_vote,
)
from ottla.server.core.raft.voters import ReplicaKey


def build_request(replica: Replica, voter: ReplicaKey, *, pre_vote: bool) -> vote_request.VoteRequest:
    """Return the request that asks `voter` for its vote or pre-vote."""
    end = replica.log.end
    partition = vote_request.PartitionData(
        partition_index=PARTITION,
        replica_epoch=replica.state.epoch,
        replica_id=replica.node_id,
        replica_directory_id=replica.identity.key.directory_id,
        voter_directory_id=voter.directory_id,
        last_offset_epoch=end.epoch,
        last_offset=end.offset,
        pre_vote=pre_vote,
    )
    return vote_request.VoteRequest(
        cluster_id=replica.identity.cluster_id,
        voter_id=voter.node_id,
        topics=[vote_request.TopicData(topic_name=METADATA_TOPIC, partitions=[partition])],
    )


def handle_request(replica: Replica, event: RequestReceived) -> None:
    request = event.request
    assert isinstance(request, vote_request.VoteRequest), "messages are dispatched by type"

    if not has_valid_cluster_id(replica, request.cluster_id):
        _send_top_level_error(replica, event, ErrorCode.INCONSISTENT_CLUSTER_ID)
        return
    partition = only_partition(request.topics)
    if partition is None:
        _send_top_level_error(replica, event, ErrorCode.INVALID_REQUEST)
        return

    error, granted = _vote(replica, request.voter_id, partition)
    if error is ErrorCode.NONE:
        who = f"(replicaId={partition.replica_id}, preVote={str(partition.pre_vote).lower()})"
        outcome = "granted" if granted else "rejected"
        replica.emit(LogMessage(f"Vote request {who} with epoch {partition.replica_epoch} is {outcome}"))

    result = vote_response.PartitionData(
        partition_index=PARTITION,
        error_code=error,
        leader_id=leader_id_or_none(replica),
        leader_epoch=replica.state.epoch,
        vote_granted=granted,
    )
    response = vote_response.VoteResponse(
        topics=[vote_response.TopicData(topic_name=METADATA_TOPIC, partitions=[result])],
        node_endpoints=leader_nodes(
            replica, event.listener, vote_response.NodeEndpoint, is_supported=event.version >= 1
        ),
    )

    # Effects run in order, so the vote that `_vote` persisted is on disk before the candidate can count it.
    replica.emit(Respond(event.ticket, response))


def handle_response(replica: Replica, node_id: int, response: Message) -> bool:
    """Count the vote in a response. Return False to ask `node_id` again after the backoff."""
    assert isinstance(response, vote_response.VoteResponse), "messages are dispatched by type"
    top_level = error_of(response.error_code)
    if top_level is ErrorCode.UNSUPPORTED_VERSION and isinstance(replica.state, Prospective):
        if not replica.may_stand:
            return False
        # The voter does not support pre-votes, so start the election without them.
        become_candidate(replica)
        return True
    if top_level is not ErrorCode.NONE:
        return handle_top_level_error(replica, top_level, response)

    partition = only_partition(response.topics)
    if partition is None:
        return False
    leadership = leadership_in(replica, partition.leader_id, partition.leader_epoch, response.node_endpoints)
    handled = handle_common_response(replica, error_of(partition.error_code), leadership)
    if handled is not None:
        return handled
    if partition.error_code != ErrorCode.NONE:
        return False

    if isinstance(replica.state, Prospective | Candidate):
        replica.state.election.record(node_id, granted=partition.vote_granted)
        _act_on_result(replica)
    return True


def _vote(replica: Replica, voter_id: int, request: vote_request.PartitionData) -> tuple[ErrorCode, bool]:
    """Return the error code and whether the vote is granted, checking in the same order as Kafka.

    A request with a newer epoch advances this replica's epoch, even if the request was meant for another
    replica.
    """
    in_bounds = request.last_offset_epoch <= request.replica_epoch - (0 if request.pre_vote else 1)
    if request.last_offset < 0 or request.last_offset_epoch < 0 or not in_bounds:
        return ErrorCode.INVALID_REQUEST, False
    theirs = EpochAndOffset(request.last_offset_epoch, request.last_offset)
    empty_voter.record_log_end(replica, request.replica_id, theirs)

    refused = validate_voter_only_request(replica, request.replica_id, request.replica_epoch)
    if refused is not None:
        return refused, False

    # Enter the new epoch before deciding, because the old epoch's vote and leader no longer apply.
    if request.replica_epoch > replica.state.epoch:
        become_unattached(replica, request.replica_epoch)
    if not is_for_this_replica(replica, voter_id, request.voter_directory_id):
        return ErrorCode.INVALID_VOTER_KEY, False

    candidate = ReplicaKey(request.replica_id, Uuid(request.replica_directory_id))
    may_support = replica.may_support(theirs)
    if not may_support:
        empty_voter.explain_rejection(replica, theirs)
    granted = replica.state.can_grant_vote(
        candidate, is_up_to_date=may_support and theirs >= replica.log.end, pre_vote=request.pre_vote
    )

    state = replica.state
    if (
        granted
        and request.pre_vote
        and isinstance(state, Prospective)
        and _takes_precedence(replica, candidate, theirs)
    ):
        state.yields_until_ms = replica.now.mono_ms + replica.config.yield_ms
    if (
        granted
        and not request.pre_vote
        and isinstance(state, Unattached | Prospective)
        and not state.voted_key
    ):
        add_vote(replica, candidate)
        if empty_voter.is_blank(theirs):
            # This is the cluster's first election, so there are no earlier commits to catch up on.
            empty_voter.mark_caught_up(replica)

    return ErrorCode.NONE, granted


def _takes_precedence(replica: Replica, candidate: ReplicaKey, log_end: EpochAndOffset) -> bool:
    """Return whether this replica should let `candidate` start its election first.

    The candidate's log is already known to be at least as up to date as ours. If the two are equal, the node
    with the lower id goes first.
    """
    return log_end > replica.log.end or candidate.node_id < replica.node_id


def _act_on_result(replica: Replica) -> None:
    state = replica.state
    if isinstance(state, Prospective):
        # If the pre-vote was won, `Prospective.act` starts the election.
        if state.election.is_lost:
            handle_lost_pre_vote(replica, state)
    # A candidate that has lost waits for its deadline, to give another candidate a chance to win.
    elif isinstance(state, Candidate) and state.election.is_won:
        become_leader(replica)


def _send_top_level_error(replica: Replica, event: RequestReceived, error: ErrorCode) -> None:
    replica.emit(Respond(event.ticket, vote_response.VoteResponse(error_code=error)))
