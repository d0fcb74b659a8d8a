"""The follower role, for both voters and observers, which fetch from the leader continuously.

If the leader stops responding, a voter starts a pre-vote.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from ottla.server.core.raft.connections import earliest_deadline
from ottla.server.core.raft.effects import LogMessage
from ottla.server.core.raft.election_state import ElectionState
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.roles.next_role import NextRole
from ottla.server.core.raft.voters import Endpoints, Node, ReplicaKey

if TYPE_CHECKING:
    from ottla.server.core.raft.peers import Peers
    from ottla.server.core.raft.replica import Replica

_REMINDER_MS = 60_000
"""How often a controller logs a reminder that it isn't a voter."""


@dataclass(slots=True)
class FetchingSnapshot:
    """A snapshot that is being downloaded in chunks."""

    snapshot: EpochAndOffset
    position: int = 0
    """The number of bytes written so far."""
    head: bytearray = field(default_factory=bytearray)
    """The start of the file, buffered until its first batch is complete."""
    first_batch: bytes = b""
    """The batch that lists the voters, which is all that the core needs from a snapshot."""


@dataclass(slots=True)
class Follower:
    """A replica that fetches from the current leader. Times are in monotonic milliseconds."""

    epoch: int
    leader_id: int
    leader_endpoints: Endpoints
    voted_key: ReplicaKey | None
    fetch_deadline_ms: int
    """A voter starts a pre-vote if no fetch has succeeded by this time."""
    update_voter_deadline_ms: int
    """When to next check that the leader knows this voter's endpoints (KIP-853)."""
    has_fetched_from_leader: bool = False
    has_updated_leader: bool = False
    """Whether the current leader knows this voter's directory and endpoints. Only used with kraft.version
    0."""
    fetching_snapshot: FetchingSnapshot | None = None
    reconnect_deadline_ms: int | None = None
    """An earlier fetch deadline that is set when the leader closes the connection. A voter starts a pre-vote
    if no fetch has succeeded by then."""

    @property
    def election_deadline_ms(self) -> int:
        if self.reconnect_deadline_ms is None:
            return self.fetch_deadline_ms
        return min(self.fetch_deadline_ms, self.reconnect_deadline_ms)

    def election_state(self) -> ElectionState:
        return ElectionState(self.epoch, self.leader_id, self.voted_key)

    def can_grant_vote(self, candidate: ReplicaKey, *, is_up_to_date: bool, pre_vote: bool) -> bool:
        """Never grant a real vote, and only grant a pre-vote if we haven't heard from the leader."""
        return pre_vote and is_up_to_date and not self.has_fetched_from_leader

    def act(self, replica: "Replica", peers: "Peers") -> int | NextRole | None:
        """Fetch from the leader. If the leader doesn't respond in time, a voter starts a pre-vote."""
        address = self.leader_endpoints.get(replica.identity.listener)
        if address is None:
            return peers.find_leader()

        leader = Node(self.leader_id, *address)
        if not replica.is_voter:
            return self._join_or_fetch(replica, peers, leader)

        if replica.shutdown is not None:
            return None
        if self.election_deadline_ms <= replica.now.mono_ms:
            replica.emit(LogMessage("Transitioning to Prospective state due to fetch timeout"))
            return NextRole.PROSPECTIVE
        return earliest_deadline(self._update_or_fetch(replica, peers, leader), self.election_deadline_ms)

    def _join_or_fetch(self, replica: "Replica", peers: "Peers", leader: Node) -> int | None:
        """Fetch, or join the voters if `controller.quorum.auto.join.enable` is set.

        If the node used to be a voter with a different directory, that old voter is removed first.
        """
        now_ms = replica.now.mono_ms
        may_vote = replica.identity.can_become_voter and replica.voters.kraft_version > 0
        if not may_vote or self.update_voter_deadline_ms > now_ms:
            return self._fetch(replica, peers, leader)

        former = replica.voter_set.by_id.get(replica.node_id)
        if not replica.config.auto_join:
            self.update_voter_deadline_ms = now_ms + _REMINDER_MS
            if former is not None:
                replica.emit(LogMessage(_replaced_directory_message(replica, former.key), is_error=True))
            return self._fetch(replica, peers, leader)

        if replica.connections.busy_until(leader.node_id, now_ms) is None:
            self.update_voter_deadline_ms = now_ms + replica.config.fetch_timeout_ms
        return peers.add_this_voter(leader) if former is None else peers.remove_voter(leader, former.key)

    def _update_or_fetch(self, replica: "Replica", peers: "Peers", leader: Node) -> int | None:
        """Fetch, or periodically send UpdateRaftVoter if the leader's view of this voter is outdated."""
        now_ms = replica.now.mono_ms
        if self.update_voter_deadline_ms > now_ms:
            return self._fetch(replica, peers, leader)

        must_update = (
            replica.voter_set.needs_update(replica.local_voter)
            if replica.voters.kraft_version > 0
            else not self.has_updated_leader
        )

        if not must_update or replica.connections.busy_until(leader.node_id, now_ms) is None:
            self.update_voter_deadline_ms = now_ms + replica.config.fetch_timeout_ms
        return peers.update_this_voter(leader) if must_update else self._fetch(replica, peers, leader)

    def _fetch(self, replica: "Replica", peers: "Peers", leader: Node) -> int | None:
        """Fetch from the leader. While the leader is unresponsive, ask other nodes about a new leader."""
        now_ms = replica.now.mono_ms
        connections = replica.connections
        if connections.has_timed_out(leader.node_id, now_ms):
            connections.reset(leader.node_id)
            return peers.find_leader(leader)
        if connections.is_backing_off(leader.node_id, now_ms):
            return earliest_deadline(
                peers.find_leader(leader), connections.busy_until(leader.node_id, now_ms)
            )

        in_flight = connections.in_flight_until(now_ms)
        if in_flight is not None or not replica.may_fetch:
            return in_flight
        if self.fetching_snapshot is not None:
            return peers.fetch_snapshot(leader, self.fetching_snapshot)
        return peers.fetch(leader)


def _replaced_directory_message(replica: "Replica", former: ReplicaKey) -> str:
    return (
        f"{replica.identity.key} is not a voter: its node id belongs to voter {former}. If its disk was "
        "replaced, run ottla metadata-quorum with remove-controller for the old directory, then with "
        "add-controller"
    )
