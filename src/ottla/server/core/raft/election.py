"""Vote counting for a single election or pre-vote."""

from collections.abc import Iterable
from dataclasses import dataclass, field

from ottla.server.core.raft.voters import ReplicaKey, VoterSet


@dataclass(slots=True)
class EpochElection:
    """Tallies an election's votes. If a voter responds twice, its latest response counts."""

    voters: VoterSet
    votes: dict[int, bool] = field(default_factory=dict)
    """Whether the vote was granted, for each voter that has responded."""

    @classmethod
    def started_by(cls, node_id: int, voters: VoterSet) -> "EpochElection":
        """Start an election in which this replica has already voted for itself."""
        assert node_id in voters.by_id, "only a voter stands for election"
        return cls(voters, {node_id: True})

    def record(self, node_id: int, *, granted: bool) -> None:
        if node_id in self.voters.by_id:
            self.votes[node_id] = granted

    @property
    def is_won(self) -> bool:
        return len(self.granting) >= self._majority

    @property
    def is_lost(self) -> bool:
        """Whether a majority is out of reach, even if every outstanding vote is granted."""
        refused = len(self.votes) - len(self.granting)
        return len(self.voters) - refused < self._majority

    @property
    def granting(self) -> list[int]:
        return sorted(node_id for node_id, granted in self.votes.items() if granted)

    def unrecorded(self) -> Iterable[ReplicaKey]:
        """Return the voters that have not responded."""
        return [voter.key for voter in self.voters.voters() if voter.key.node_id not in self.votes]

    @property
    def _majority(self) -> int:
        return len(self.voters) // 2 + 1
