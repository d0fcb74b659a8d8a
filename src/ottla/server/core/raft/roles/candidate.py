"""The candidate role: the replica has started an epoch, voted for itself, and is requesting votes."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from ottla.server.core.raft.connections import earliest_deadline
from ottla.server.core.raft.election import EpochElection
from ottla.server.core.raft.election_state import ElectionState
from ottla.server.core.raft.roles.next_role import NextRole
from ottla.server.core.raft.voters import Endpoints, ReplicaKey

if TYPE_CHECKING:
    from ottla.server.core.raft.peers import Peers
    from ottla.server.core.raft.replica import Replica


@dataclass(slots=True)
class Candidate:
    """A replica in an election. If it hasn't won by `election_deadline_ms`, it retries the pre-vote."""

    epoch: int
    key: ReplicaKey
    election: EpochElection
    election_deadline_ms: int

    @property
    def leader_id(self) -> int | None:
        return None

    @property
    def voted_key(self) -> ReplicaKey:
        return self.key

    @property
    def leader_endpoints(self) -> Endpoints:
        return {}

    def election_state(self) -> ElectionState:
        return ElectionState(self.epoch, voted_key=self.key)

    def can_grant_vote(self, candidate: ReplicaKey, *, is_up_to_date: bool, pre_vote: bool) -> bool:
        return pre_vote and is_up_to_date

    def act(self, replica: "Replica", peers: "Peers") -> int | NextRole | None:
        """Request votes until the election is decided or times out."""
        deadline: int | None = self.election_deadline_ms
        if replica.shutdown is not None:
            deadline = None  # if the candidate wins anyway, it will resign gracefully
        elif self.election_deadline_ms <= replica.now.mono_ms:
            return NextRole.PROSPECTIVE if replica.is_voter else NextRole.UNATTACHED
        if self.election.is_lost:
            return deadline
        return earliest_deadline(peers.request_votes(self.election, pre_vote=False), deadline)
