"""Sends requests to the metadata log's other replicas, once each peer is ready for one.

The methods return the time at which the peer will be ready again, in monotonic milliseconds, or None. Request
types are imported on first use, because a single-voter quorum never sends any.
"""

from collections.abc import Callable, Iterable
from functools import partial

from ottla.protocol.wire.message import Message
from ottla.server.core.raft.connections import earliest_deadline
from ottla.server.core.raft.election import EpochElection
from ottla.server.core.raft.replica import Replica
from ottla.server.core.raft.roles.follower import FetchingSnapshot
from ottla.server.core.raft.roles.resigned import Resigned
from ottla.server.core.raft.voters import Node, ReplicaKey


class Peers:
    """Sends requests on behalf of this replica's current role."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica

    # Elections

    def request_votes(self, election: EpochElection, *, pre_vote: bool) -> int | None:
        """Request votes from the voters that have not responded yet."""
        from ottla.server.core.raft.rpcs import vote

        return self._send_to_voters(
            election.unrecorded(), lambda voter: vote.build_request(self._replica, voter, pre_vote=pre_vote)
        )

    def announce_leader(self, voters: Iterable[ReplicaKey]) -> int | None:
        """Send BeginQuorumEpoch to tell `voters` that this replica is the leader."""
        from ottla.server.core.raft.rpcs import quorum_epoch

        return self._send_to_voters(
            voters, lambda voter: quorum_epoch.build_begin_request(self._replica, voter)
        )

    def announce_resignation(self, voters: Iterable[ReplicaKey], resigned: Resigned) -> int | None:
        """Send EndQuorumEpoch to tell `voters` that this replica has resigned."""
        from ottla.server.core.raft.rpcs import quorum_epoch

        return self._send_to_voters(voters, lambda _: quorum_epoch.build_end_request(self._replica, resigned))

    # Replication

    def fetch(self, leader: Node) -> int | None:
        """Fetch records from the leader."""
        return self._send(leader, self._fetch_request)

    def fetch_snapshot(self, leader: Node, fetching: FetchingSnapshot) -> int | None:
        """Fetch the next part of a snapshot from the leader."""
        from ottla.server.core.raft.rpcs import snapshot_download

        return self._send(leader, lambda: snapshot_download.build_request(self._replica, fetching))

    def find_leader(self, silent: Node | None = None) -> int | None:
        """Look for the leader by fetching from a random bootstrap server.

        This does nothing while a request is in flight. `silent` is a leader that has stopped responding. That
        leader is skipped if there are other servers, because asking it again would cost another timeout.
        """
        replica = self._replica
        now_ms = replica.now.mono_ms
        connections = replica.connections
        in_flight = connections.in_flight_until(now_ms)
        servers = replica.identity.bootstrap_servers
        if in_flight is not None or not servers or not replica.may_fetch:
            return in_flight

        if silent is not None:
            address = (silent.host, silent.port)
            servers = tuple(server for server in servers if (server.host, server.port) != address) or servers

        first = replica.entropy.below(len(servers))
        for server in servers[first:] + servers[:first]:
            if connections.busy_until(server.node_id, now_ms) is None:
                return self._send(server, self._fetch_request)
        return earliest_deadline(*(connections.busy_until(server.node_id, now_ms) for server in servers))

    # Voter changes

    def add_this_voter(self, leader: Node) -> int | None:
        """Ask the leader to add this replica to the voters."""
        from ottla.server.core.raft.rpcs import add_raft_voter

        return self._send(leader, lambda: add_raft_voter.build_request(self._replica))

    def remove_voter(self, leader: Node, voter: ReplicaKey) -> int | None:
        """Ask the leader to remove `voter`."""
        from ottla.server.core.raft.rpcs import remove_raft_voter

        return self._send(leader, lambda: remove_raft_voter.build_request(self._replica, voter))

    def update_this_voter(self, leader: Node) -> int | None:
        """Send this voter's endpoints and supported versions to the leader."""
        from ottla.server.core.raft.rpcs import update_raft_voter

        return self._send(leader, lambda: update_raft_voter.build_request(self._replica))

    # Sending

    def _fetch_request(self) -> Message:
        from ottla.server.core.raft.rpcs import replication

        return replication.build_request(self._replica)

    def _send_to_voters(
        self, voters: Iterable[ReplicaKey], request: Callable[[ReplicaKey], Message]
    ) -> int | None:
        """Send a request to each voter that is ready and has a known address.

        Return the earliest time at which any of them can be sent another request.
        """
        replica = self._replica
        deadlines = list[int | None]()
        for key in voters:
            voter = replica.voter_set.by_id.get(key.node_id)
            node = voter.node(replica.identity.listener) if voter is not None else None
            if node is not None:
                deadlines.append(self._send(node, partial(request, key)))
        return earliest_deadline(*deadlines)

    def _send(self, destination: Node, request: Callable[[], Message]) -> int | None:
        """Send the request if the peer is ready."""
        connections = self._replica.connections
        now_ms = self._replica.now.mono_ms
        until = connections.busy_until(destination.node_id, now_ms)
        if until is not None:
            return until

        self._replica.send(destination, request())
        return connections.busy_until(destination.node_id, now_ms)
