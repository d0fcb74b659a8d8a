"""The unattached role: the replica knows the epoch, but doesn't know of a reachable leader."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from ottla.server.core.raft.connections import earliest_deadline
from ottla.server.core.raft.election_state import ElectionState
from ottla.server.core.raft.roles.next_role import NextRole
from ottla.server.core.raft.voters import Endpoints, ReplicaKey

if TYPE_CHECKING:
    from ottla.server.core.raft.peers import Peers
    from ottla.server.core.raft.replica import Replica


@dataclass(slots=True)
class Unattached:
    """Searches for the leader. A voter starts a pre-vote at `election_deadline_ms`."""

    epoch: int
    leader_id: int | None
    voted_key: ReplicaKey | None
    election_deadline_ms: int | None
    """The monotonic time at which to start a pre-vote, or None for an observer, which never starts one."""

    @property
    def leader_endpoints(self) -> Endpoints:
        return {}

    def election_state(self) -> ElectionState:
        return ElectionState(self.epoch, self.leader_id, self.voted_key)

    def can_grant_vote(self, candidate: ReplicaKey, *, is_up_to_date: bool, pre_vote: bool) -> bool:
        return may_vote(
            self.leader_id, self.voted_key, candidate, is_up_to_date=is_up_to_date, pre_vote=pre_vote
        )

    def act(self, replica: "Replica", peers: "Peers") -> int | NextRole | None:
        """Search for the leader. A voter that doesn't find the leader in time starts a pre-vote."""
        if not replica.is_voter:
            return peers.find_leader()
        if replica.shutdown is not None:
            return None

        if self.election_deadline_ms is None:
            # This replica was an observer until now, so it has no deadline yet.
            self.election_deadline_ms = replica.election_deadline()
        if self.election_deadline_ms <= replica.now.mono_ms:
            return NextRole.PROSPECTIVE
        return earliest_deadline(peers.find_leader(), self.election_deadline_ms)


def may_vote(
    leader_id: int | None,
    voted_key: ReplicaKey | None,
    candidate: ReplicaKey,
    *,
    is_up_to_date: bool,
    pre_vote: bool,
) -> bool:
    """Return whether a replica that isn't following a leader may vote for `candidate`.

    It may vote once per epoch, and only if it doesn't know of a leader and the candidate's log is up to date.
    """
    if pre_vote:
        return is_up_to_date
    if voted_key is not None:
        # The same candidate will ask again if it missed our response.
        return ElectionState(0, voted_key=voted_key).voted_for(candidate)
    return leader_id is None and is_up_to_date
