"""The prospective role: a replica checks that it could win before starting an epoch (pre-vote, KIP-996)."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from ottla.server.core.raft.connections import earliest_deadline
from ottla.server.core.raft.election import EpochElection
from ottla.server.core.raft.election_state import ElectionState
from ottla.server.core.raft.roles.next_role import NextRole
from ottla.server.core.raft.roles.unattached import may_vote
from ottla.server.core.raft.voters import Endpoints, ReplicaKey

if TYPE_CHECKING:
    from ottla.server.core.raft.peers import Peers
    from ottla.server.core.raft.replica import Replica


@dataclass(slots=True)
class Prospective:
    """A replica that is running a pre-vote.

    The replica remembers the epoch's vote and leader, so that it can follow that leader again if the pre-vote
    fails.
    """

    epoch: int
    leader_id: int | None
    leader_endpoints: Endpoints
    voted_key: ReplicaKey | None
    election: EpochElection
    election_deadline_ms: int
    fetch_deadline_ms: int
    """The fetch deadline from before the pre-vote, which is restored if the pre-vote is lost."""
    yields_until_ms: int = 0
    """The replica won't start an election before this time, so that a better candidate can go first."""

    def election_state(self) -> ElectionState:
        return ElectionState(self.epoch, self.leader_id, self.voted_key)

    def can_grant_vote(self, candidate: ReplicaKey, *, is_up_to_date: bool, pre_vote: bool) -> bool:
        return may_vote(
            self.leader_id, self.voted_key, candidate, is_up_to_date=is_up_to_date, pre_vote=pre_vote
        )

    def act(self, replica: "Replica", peers: "Peers") -> int | NextRole | None:
        """Request pre-votes until the outcome is known or time runs out. On a win, start an election."""
        now_ms = replica.now.mono_ms
        deadline = None
        if replica.shutdown is None:
            deadline = self.election_deadline_ms
            if deadline <= now_ms:
                return NextRole.FORMER

        if self.election.is_won and replica.may_stand:
            return (
                NextRole.CANDIDATE
                if self.yields_until_ms <= now_ms
                else earliest_deadline(self.yields_until_ms, deadline)
            )
        if self.election.is_lost:
            return deadline
        return earliest_deadline(peers.request_votes(self.election, pre_vote=True), deadline)
