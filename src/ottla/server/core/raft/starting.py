"""Chooses a replica's initial role from its `quorum-state` (Kafka's `QuorumState.initialize`)."""

from ottla.server.core.raft.effects import LoadSnapshot
from ottla.server.core.raft.election import EpochElection
from ottla.server.core.raft.election_state import ElectionState
from ottla.server.core.raft.replica import Replica, State
from ottla.server.core.raft.roles.candidate import Candidate
from ottla.server.core.raft.roles.follower import Follower
from ottla.server.core.raft.roles.resigned import Resigned
from ottla.server.core.raft.roles.unattached import Unattached
from ottla.server.core.raft.transitions import become_leader, become_prospective, transition_to


def start(replica: Replica, persisted: ElectionState) -> None:
    """Enter the initial role. In a single-voter quorum, the replica becomes leader immediately."""
    snapshot = replica.log.latest_snapshot
    if snapshot is not None:
        replica.emit(LoadSnapshot(snapshot))
        # A snapshot contains only committed records.
        replica.high_watermark = snapshot.offset or None

    transition_to(replica, _initial_state(replica, persisted))
    state = replica.state
    if isinstance(state, Candidate):
        if state.election.is_won:
            become_leader(replica)
    elif replica.is_only_voter:
        become_prospective(replica)


def _initial_state(replica: Replica, persisted: ElectionState) -> State:
    key = replica.identity.key
    deadline = replica.election_deadline()
    waits_until = deadline if replica.is_voter else None

    if replica.unconfirmed is not None and not replica.identity.can_become_voter:
        # The file may name the epoch and leader of a quorum that this broker rejected. A broker never votes,
        # so it can ignore the file.
        return Unattached(max(replica.log.last_epoch, replica.unconfirmed.epoch), None, None, waits_until)
    if persisted.epoch < replica.log.last_epoch:
        # The file is older than the log, so its content doesn't apply to the log's epoch.
        return Unattached(replica.log.last_epoch, None, None, waits_until)
    if persisted.leader_id == key.node_id:
        others = set(replica.voter_set.ids) - {key.node_id}
        return Resigned(persisted.epoch, key.node_id, replica.identity.endpoints, others, [], deadline)
    if persisted.voted_for(key) and persisted.leader_id is None and replica.is_voter:
        election = EpochElection.started_by(key.node_id, replica.voter_set)
        return Candidate(persisted.epoch, key, election, deadline)

    leader_id = persisted.leader_id
    endpoints = replica.voter_set.endpoints(leader_id) if leader_id is not None else {}
    if leader_id is None or not endpoints:
        return Unattached(persisted.epoch, leader_id, persisted.voted_key, waits_until)
    fetch_deadline = replica.now.mono_ms + replica.config.fetch_timeout_ms
    return Follower(
        persisted.epoch, leader_id, endpoints, persisted.voted_key, fetch_deadline, fetch_deadline
    )
