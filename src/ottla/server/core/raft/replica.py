"""A metadata log replica's state, including the effects emitted so far in the current step.

The rules that change this state live in `roles`, `transitions` and `rpcs`.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

from ottla.host.ports import Entropy
from ottla.protocol.ids import Ticket
from ottla.protocol.wire.message import Message
from ottla.server.core.raft.config import QuorumConfig
from ottla.server.core.raft.connections import Connections
from ottla.server.core.raft.effects import Effect, LeaderChanged, LogMessage, PersistQuorumState, Send
from ottla.server.core.raft.election_state import encode_quorum_state
from ottla.server.core.raft.empty_voter import EmptyVoter
from ottla.server.core.raft.history_check import CommittedBatch
from ottla.server.core.raft.log_view import LogView
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.roles.candidate import Candidate
from ottla.server.core.raft.roles.follower import Follower
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.roles.prospective import Prospective
from ottla.server.core.raft.roles.resigned import Resigned
from ottla.server.core.raft.roles.unattached import Unattached
from ottla.server.core.raft.voter_history import VoterHistory
from ottla.server.core.raft.voters import (
    SUPPORTED_KRAFT_VERSIONS,
    Endpoints,
    Node,
    ReplicaKey,
    Voter,
    VoterSet,
)
from ottla.server.core.state_machine.now import Now

if TYPE_CHECKING:
    from ottla.protocol.wire.messages.add_raft_voter_response import AddRaftVoterResponse
    from ottla.protocol.wire.messages.fetch_request import FetchRequest
    from ottla.protocol.wire.messages.remove_raft_voter_response import RemoveRaftVoterResponse

State = Unattached | Prospective | Candidate | Leader | Follower | Resigned


class InconsistentQuorum(Exception):
    """A peer contradicts this replica in a way that Raft rules out. As in Kafka, the node must stop."""


class DivergedHistory(InconsistentQuorum):
    """A peer's quorum history differs from ours, for example because only some nodes were restored."""


class MissedRestore(InconsistentQuorum):
    """Voters with empty logs were about to start a new cluster under a restored cluster's id."""

    def __init__(self) -> None:
        super().__init__(
            "The cluster was restored from a backup, but this controller has no metadata, so it cannot "
            "lead. Restore it to the same point, or start it once a restored controller is running."
        )


class Identity(NamedTuple):
    """Facts about this node that don't change while it is running."""

    key: ReplicaKey
    """The node id and the metadata log's directory id."""
    cluster_id: str
    listener: str
    """The first name in `controller.listener.names`, in upper case."""
    endpoints: Endpoints
    """This node's controller listeners. Empty for a broker."""
    bootstrap_servers: tuple[Node, ...]
    """Nodes that may know the leader: `controller.quorum.bootstrap.servers`, or the static voters."""
    can_become_voter: bool
    """Whether `process.roles` includes `controller`. If so, the log is synced before every fetch."""


class ParkedFetch(NamedTuple):
    """A fetch that is waiting for new records."""

    ticket: Ticket
    listener: str
    version: int
    request: "FetchRequest"
    offset: int
    high_watermark: int
    """The high watermark when the fetch was parked, or -1 if unknown."""
    deadline_ms: int


@dataclass(slots=True)
class VoterChange:
    """The AddRaftVoter or RemoveRaftVoter request in progress at the leader (KIP-853).

    At most one voter change is in progress at a time.
    """

    ticket: Ticket | None
    """The pending request's ticket, or None if the response has already been sent."""
    response: "type[AddRaftVoterResponse] | type[RemoveRaftVoterResponse]"
    deadline_ms: int
    added: Voter | None = None
    """The new voter, until it has reported the kraft.versions that it supports."""
    acknowledge_when_committed: bool = True
    end_offset: int | None = None
    """The offset that follows the new voter set's record, or None until that record is written."""


@dataclass(slots=True)
class Shutdown:
    """A shutdown in progress."""

    deadline_ms: int
    is_finished: bool = False


@dataclass(slots=True)
class Replica:
    """A metadata log replica's in-memory state. `now` and `effects` belong to the current step."""

    identity: Identity
    config: QuorumConfig
    entropy: Entropy
    log: LogView
    voters: VoterHistory
    state: State
    connections: Connections
    persisted: bytes | None
    """The last content written to the `quorum-state` file."""
    now: Now
    effects: list[Effect] = field(default_factory=list)
    high_watermark: int | None = None
    """The highest high watermark that this replica has seen. It never decreases."""
    parked: list[ParkedFetch] = field(default_factory=list)
    is_syncing: bool = False
    syncing_to: int = 0
    """The log end offset when the running sync started. A later truncation lowers this value."""
    linger_deadline_ms: int | None = None
    voter_change: VoterChange | None = None
    shutdown: Shutdown | None = None
    committed: CommittedBatch | None = None
    """A batch that this broker knows to be committed."""
    unconfirmed: CommittedBatch | None = None
    """This replica won't follow a leader until the leader proves that it has this batch. See
    `history_check`."""
    empty_voter: EmptyVoter | None = None
    """Set from startup with an empty log until this voter has caught up."""

    @property
    def node_id(self) -> int:
        return self.identity.key.node_id

    @property
    def voter_set(self) -> VoterSet:
        return self.voters.last

    @property
    def is_voter(self) -> bool:
        return self.voter_set.is_voter(self.identity.key)

    @property
    def is_only_voter(self) -> bool:
        return self.voter_set.is_only_voter(self.identity.key)

    @property
    def must_sync(self) -> bool:
        """Whether this replica's log must be synced, because other replicas rely on it."""
        return self.is_voter or self.identity.can_become_voter

    @property
    def local_voter(self) -> Voter:
        return Voter(self.identity.key, self.identity.endpoints, SUPPORTED_KRAFT_VERSIONS)

    @property
    def has_remote_leader(self) -> bool:
        return self.state.leader_id is not None and self.state.leader_id != self.node_id

    def may_support(self, log_end: EpochAndOffset) -> bool:
        """Return whether the rules of `empty_voter` allow a vote for a log that ends at `log_end`."""
        empty = self.empty_voter
        return empty is None or empty.may_support(log_end, len(self.voter_set), self.now.mono_ms)

    @property
    def may_stand(self) -> bool:
        """Whether this replica may vote for itself."""
        return self.may_support(self.log.end)

    def parked_deadline(self) -> int | None:
        """Return when the first parked fetch times out."""
        return min((fetch.deadline_ms for fetch in self.parked), default=None)

    def emit(self, effect: Effect) -> None:
        self.effects.append(effect)

    def persist(self) -> None:
        """Write the current state to `quorum-state` before any later effects are applied."""
        content = encode_quorum_state(
            self.state.election_state(), self.voters.kraft_version, self.voter_set.ids
        )
        if content != self.persisted:
            self.persisted = content
            self._drop_unneeded_persist()
            self.emit(PersistQuorumState(content))

    def send(self, destination: Node, request: Message) -> None:
        correlation_id = self.connections.start_request(destination, self.now.mono_ms)
        self.emit(Send(correlation_id, destination, request))

    def election_deadline(self) -> int:
        """Return a new election deadline, randomized so that elections rarely collide."""
        timeout_ms = self.config.election_timeout_ms
        jitter_ms = self.entropy.below(timeout_ms) if timeout_ms else 0
        return self.now.mono_ms + timeout_ms + jitter_ms

    def advance_high_watermark(self, offset: int) -> bool:
        """Set the high watermark if `offset` is higher. Return whether it advanced."""
        if offset <= (self.high_watermark if self.high_watermark is not None else -1):
            return False
        assert offset <= self.log.end_offset, "a replica has all records below its high watermark"
        self.high_watermark = offset
        return True

    @property
    def may_fetch(self) -> bool:
        """Whether it is safe to fetch. A fetch acknowledges every record, so any sync must come first."""
        return not (self.must_sync and self.has_unsynced())

    def has_unsynced(self) -> bool:
        return self.log.synced_offset < self.log.end_offset

    def _drop_unneeded_persist(self) -> None:
        """Remove an earlier write of `quorum-state` if no other effect depends on it.

        This saves two syncs at startup.
        """
        for index in range(len(self.effects) - 1, -1, -1):
            if isinstance(self.effects[index], PersistQuorumState):
                del self.effects[index]
                return
            if not isinstance(self.effects[index], LogMessage | LeaderChanged):
                return
