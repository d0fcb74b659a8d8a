"""Role transitions. `quorum-state` is always written before any effect that relies on it.

These mirror the methods of Kafka's `QuorumState`. Every transition resets all pending requests and backoffs,
so that the new role can start sending immediately.
"""

from typing import assert_never

from ottla.protocol.uuid import is_restored
from ottla.protocol.wire.message import Message
from ottla.server.core.raft import empty_voter
from ottla.server.core.raft.control_records import (
    control_records_batch,
    kraft_version_record,
    leader_change_record,
    voter_set_record,
)
from ottla.server.core.raft.effects import DiscardSnapshot, LeaderChanged, LogMessage, LostLeadership
from ottla.server.core.raft.election import EpochElection
from ottla.server.core.raft.leader_log import append_as_leader
from ottla.server.core.raft.replica import DivergedHistory, MissedRestore, Replica, State
from ottla.server.core.raft.roles.candidate import Candidate
from ottla.server.core.raft.roles.follower import Follower
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.roles.next_role import NextRole
from ottla.server.core.raft.roles.prospective import Prospective
from ottla.server.core.raft.roles.resigned import Resigned
from ottla.server.core.raft.roles.unattached import Unattached
from ottla.server.core.raft.state_text import describe_state
from ottla.server.core.raft.voter_history import BOOTSTRAP_OFFSET
from ottla.server.core.raft.voters import Endpoints, ReplicaKey


def become_unattached(replica: Replica, epoch: int, leader_id: int | None = None) -> None:
    """Enter a newer epoch without a leader.

    After a lost pre-vote, the replica instead keeps its current epoch and its vote.
    """
    before = replica.state
    assert epoch > before.epoch or isinstance(before, Prospective), "epochs never decrease"

    voted = before.voted_key if epoch == before.epoch else None
    deadline = _carry_over_election_deadline(replica, before)
    transition_to(replica, Unattached(epoch, leader_id, voted, deadline))


def become_follower(replica: Replica, epoch: int, leader_id: int, endpoints: Endpoints) -> None:
    """Follow the leader of `epoch`, and restart the fetch timeout."""
    before = replica.state
    assert endpoints, "a leader has an address"
    assert leader_id != replica.node_id, "a replica does not follow itself"
    assert epoch >= before.epoch, "epochs never decrease"
    assert epoch > before.epoch or not isinstance(before, Leader), "an epoch has one leader"

    voted = before.voted_key if epoch == before.epoch else None
    deadline = replica.now.mono_ms + replica.config.fetch_timeout_ms
    transition_to(replica, Follower(epoch, leader_id, dict(endpoints), voted, deadline, deadline))


def become_prospective(replica: Replica) -> None:
    """Start a pre-vote. In a single-voter quorum, the replica becomes leader immediately."""
    before = replica.state
    assert replica.is_voter, "only a voter stands for election"
    assert not isinstance(before, Leader | Prospective), "a pre-vote starts only from another role"

    election = EpochElection.started_by(replica.node_id, replica.voter_set)
    prospective = Prospective(
        epoch=before.epoch,
        leader_id=before.leader_id,
        leader_endpoints=before.leader_endpoints,
        voted_key=before.voted_key,
        election=election,
        election_deadline_ms=replica.election_deadline(),
        fetch_deadline_ms=before.fetch_deadline_ms if isinstance(before, Follower) else 0,
    )

    transition_to(replica, prospective)
    if election.is_won:
        become_candidate(replica)


def become_candidate(replica: Replica) -> None:
    """Start a new epoch and vote for this replica. Raises MissedRestore."""
    before = replica.state
    assert isinstance(before, Prospective), "a pre-vote precedes each election"
    if is_restored(replica.identity.cluster_id) and not replica.log.end_offset:
        raise MissedRestore

    election = EpochElection.started_by(replica.node_id, replica.voter_set)
    transition_to(
        replica, Candidate(before.epoch + 1, replica.identity.key, election, replica.election_deadline())
    )
    if election.is_won:
        become_leader(replica)


def become_leader(replica: Replica) -> None:
    """Take over as leader after winning an election, and append the epoch's first records."""
    before = replica.state
    assert isinstance(before, Candidate), "only a candidate is elected"
    assert before.election.is_won, "a majority has voted"

    now_ms = replica.now.mono_ms
    leader = Leader(
        epoch=before.epoch,
        local=replica.local_voter,
        start_offset=replica.log.end_offset,
        granting=before.election.granting,
        config=replica.config,
        check_quorum_deadline_ms=now_ms + replica.config.check_quorum_timeout_ms,
        begin_quorum_epoch_deadline_ms=now_ms,
    )
    leader.update_voters_and_observers(replica.voter_set)
    if replica.voters.kraft_version == 0:
        leader.volatile_voters = replica.voter_set.updated(leader.local, ignoring_directory=True)

    transition_to(replica, leader)
    empty_voter.mark_caught_up(replica)
    append_as_leader(
        replica,
        leader,
        control_records_batch(_build_epoch_start_records(replica, leader), replica.now.wall_ms),
    )
    replica.linger_deadline_ms = now_ms


def become_resigned(replica: Replica) -> None:
    """Step down as leader before a successor is known."""
    before = replica.state
    assert isinstance(before, Leader), "only a leader resigns"

    unacknowledged = set(replica.voter_set.ids) - {replica.node_id}
    deadline = replica.election_deadline()
    endpoints = before.leader_endpoints
    transition_to(
        replica,
        Resigned(before.epoch, replica.node_id, endpoints, unacknowledged, before.successors(), deadline),
    )


def change_role(replica: Replica, next_role: NextRole) -> None:
    """Switch to the role that the current role asked for."""
    state = replica.state
    match next_role:
        case NextRole.PROSPECTIVE:
            become_prospective(replica)
        case NextRole.FORMER:
            assert isinstance(state, Prospective), "only a pre-vote can be lost"
            handle_lost_pre_vote(replica, state)
        case NextRole.CANDIDATE:
            become_candidate(replica)
        case NextRole.RESIGNED:
            become_resigned(replica)
        case NextRole.UNATTACHED:
            become_unattached(replica, state.epoch + 1)
        case _:
            assert_never(next_role)


def add_vote(replica: Replica, candidate: ReplicaKey) -> None:
    """Cast this epoch's only vote for `candidate`, and restart the election timeout."""
    state = replica.state
    assert isinstance(state, Unattached | Prospective), "replicas in other roles don't vote for others"
    assert state.voted_key is None, "a replica has one vote in each epoch"
    assert candidate.node_id != replica.node_id, "a replica votes for itself by becoming a candidate"

    state.voted_key = candidate
    state.election_deadline_ms = replica.election_deadline()
    replica.persist()


def handle_lost_pre_vote(replica: Replica, prospective: Prospective) -> None:
    """Go back to following the known leader, if there is one.

    If the fetch deadline from before the pre-vote hasn't passed yet, the replica keeps that deadline. With a
    fresh deadline, the replica could never win an election, because Apache Kafka's voters only wait for their
    fetch timeout and would always start first.
    """
    if prospective.leader_id is not None and prospective.leader_endpoints:
        become_follower(replica, prospective.epoch, prospective.leader_id, prospective.leader_endpoints)
        follower = replica.state
        if isinstance(follower, Follower) and prospective.fetch_deadline_ms > replica.now.mono_ms:
            follower.fetch_deadline_ms = prospective.fetch_deadline_ms
    else:
        become_unattached(replica, prospective.epoch, prospective.leader_id)


def maybe_transition(replica: Replica, leader_id: int | None, epoch: int, endpoints: Endpoints) -> None:
    """Adopt the leader and epoch from a request or response, if they are newer than ours."""
    state = replica.state
    _check_consistent(replica, leader_id, epoch)

    reachable = leader_id is not None and bool(endpoints)
    if epoch > state.epoch:
        if reachable and leader_id is not None:
            become_follower(replica, epoch, leader_id, endpoints)
        else:
            become_unattached(replica, epoch)
    elif epoch == state.epoch and reachable and leader_id is not None and leader_id != replica.node_id:
        # This node may have switched listeners when it restarted, and the voter set may not have the leader's
        # address for the new listener.
        listener = replica.identity.listener
        known_rank, new_rank = [
            (listener in addresses, len(addresses)) for addresses in (state.leader_endpoints, endpoints)
        ]
        if state.leader_id is None or new_rank > known_rank:
            become_follower(replica, epoch, leader_id, endpoints)


def is_consistent(replica: Replica, leader_id: int | None, epoch: int) -> bool:
    """Return whether `leader_id` agrees with the known leader of `epoch`. An epoch has only one leader."""
    state = replica.state
    if leader_id is None or epoch != state.epoch:
        return leader_id != replica.node_id or epoch < state.epoch
    if leader_id == replica.node_id:
        return isinstance(state, Leader | Resigned)
    return state.leader_id in (None, leader_id)


def _check_consistent(replica: Replica, leader_id: int | None, epoch: int) -> None:
    state = replica.state
    if not is_consistent(replica, leader_id, epoch):
        raise DivergedHistory(
            f"Received request or response with leader {leader_id} and epoch {epoch} which is inconsistent "
            f"with current leader {state.leader_id} and epoch {state.epoch}"
        )


def transition_to(replica: Replica, after: State) -> None:
    """Complete a role transition: write `quorum-state` first, and then notify others."""
    before = replica.state
    replica.state = after
    replica.persist()
    replica.connections.reset_all()

    if isinstance(before, Follower) and before.fetching_snapshot is not None:
        replica.emit(DiscardSnapshot(before.fetching_snapshot.snapshot))
    if isinstance(before, Leader) and before.has_announced:
        replica.emit(LostLeadership(before.epoch))

    was = describe_state(replica, before)
    is_now = describe_state(replica, after)
    replica.emit(LogMessage(f"Completed transition to {is_now} from {was}"))

    # A new leader is only announced once it can write. Resigned and Prospective don't change the known
    # leader.
    if not isinstance(after, Leader | Resigned | Prospective):
        replica.emit(LeaderChanged(after.epoch, after.leader_id, dict(after.leader_endpoints)))


def _carry_over_election_deadline(replica: Replica, before: State) -> int | None:
    """Carry over the previous election deadline, so that new epochs can't delay elections forever."""
    if not replica.is_voter:
        return None
    if isinstance(before, Candidate | Resigned | Unattached) and before.election_deadline_ms is not None:
        return before.election_deadline_ms
    if isinstance(before, Prospective) and not before.election.is_lost:
        return before.election_deadline_ms
    return replica.election_deadline()


def _build_epoch_start_records(replica: Replica, leader: Leader) -> list[Message]:
    """Return the LeaderChange record, plus the voter set if the log's copy is missing or outdated."""
    history = replica.voters
    records = [leader_change_record(leader.leader_id, sorted(leader.voters), leader.granting)]
    if history.kraft_version == 0:
        return records

    assert history.last_offset is not None, "with kraft.version 1 the log or a snapshot contains the voters"
    if history.last_offset == BOOTSTRAP_OFFSET or history.last.needs_update(leader.local):
        voters = history.last.updated(leader.local)
        assert voters is not None, "a leader is a voter"
        records += [kraft_version_record(history.kraft_version), voter_set_record(voters)]
    return records
