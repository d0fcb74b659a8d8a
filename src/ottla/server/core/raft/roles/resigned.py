"""The resigned role: a leader that has stepped down or restarted, and never leads its epoch again."""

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
class Resigned:
    """Announces the resignation until all voters have acknowledged it or another epoch starts.

    A leader must not resume its old epoch after a restart. It may have lost records that other replicas have,
    and would then write different records at the same offsets. It must not vote in that epoch either.
    """

    epoch: int
    leader_id: int
    """This replica's own id, since it was the epoch's leader."""
    leader_endpoints: Endpoints
    unacknowledged: set[int]
    preferred_successors: list[ReplicaKey]
    """The other voters, most up to date first."""
    election_deadline_ms: int

    @property
    def voted_key(self) -> ReplicaKey | None:
        return None

    def election_state(self) -> ElectionState:
        return ElectionState(self.epoch, self.leader_id)

    def can_grant_vote(self, candidate: ReplicaKey, *, is_up_to_date: bool, pre_vote: bool) -> bool:
        return pre_vote and is_up_to_date

    def act(self, replica: "Replica", peers: "Peers") -> int | NextRole | None:
        """Announce the resignation and wait for the next leader. Start a new epoch if none is elected."""
        voters = [
            voter.key for voter in replica.voter_set.voters() if voter.key.node_id in self.unacknowledged
        ]
        ready = peers.announce_resignation(voters, self) if voters else None

        if replica.shutdown is not None:
            return ready
        if self.election_deadline_ms <= replica.now.mono_ms:
            # The other replicas still think that this replica is the leader, and only a new epoch can change
            # that.
            return NextRole.UNATTACHED
        return earliest_deadline(ready, self.election_deadline_ms)
