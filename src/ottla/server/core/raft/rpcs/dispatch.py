"""Routes each request and response to the module that handles its API.

The modules are imported on first use, because a single-voter quorum sends no requests during startup.
"""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.message import Message
from ottla.server.core.raft.events import RequestReceived
from ottla.server.core.raft.replica import Replica
from ottla.server.core.raft.roles.follower import Follower
from ottla.server.core.raft.roles.prospective import Prospective
from ottla.server.core.raft.transitions import become_candidate

RECONNECT_MS = 1_000
"""How long a leader has to respond again after it closes the connection."""


def handle_request(replica: Replica, event: RequestReceived) -> None:
    """Handle a request from a peer or client."""
    match type(event.request).__name__:
        case "FetchRequest":
            from ottla.server.core.raft.rpcs import fetch

            fetch.handle_request(replica, event)
        case "VoteRequest":
            from ottla.server.core.raft.rpcs import vote

            vote.handle_request(replica, event)
        case "BeginQuorumEpochRequest" | "EndQuorumEpochRequest":
            from ottla.server.core.raft.rpcs import quorum_epoch

            quorum_epoch.handle_request(replica, event)
        case "DescribeQuorumRequest":
            from ottla.server.core.raft.rpcs import describe_quorum

            describe_quorum.handle_request(replica, event)
        case "FetchSnapshotRequest":
            from ottla.server.core.raft.rpcs import fetch_snapshot

            fetch_snapshot.handle_request(replica, event)
        case "UpdateRaftVoterRequest":
            from ottla.server.core.raft.rpcs import update_raft_voter

            update_raft_voter.handle_request(replica, event)
        case "AddRaftVoterRequest":
            from ottla.server.core.raft.rpcs import add_raft_voter

            add_raft_voter.handle_request(replica, event)
        case "RemoveRaftVoterRequest":
            from ottla.server.core.raft.rpcs import remove_raft_voter

            remove_raft_voter.handle_request(replica, event)
        case name:
            raise AssertionError(f"{name} is not a request to the quorum")


def serve_parked_fetches(replica: Replica) -> None:
    """Respond to the parked fetches that can be completed now."""
    if replica.parked:
        from ottla.server.core.raft.rpcs import fetch

        fetch.serve_parked(replica)


def end_due_voter_change(replica: Replica) -> None:
    """Finish the pending voter change if it has been committed or has failed."""
    if replica.voter_change is not None:
        from ottla.server.core.raft.rpcs import voter_change

        voter_change.end_due_change(replica)


def handle_request_failure(replica: Replica, correlation_id: int, error: ErrorCode) -> None:
    """Handle a request that failed without a response, and back off before using that peer again."""
    peer = replica.connections.peer_of(correlation_id)
    replica.connections.finish(correlation_id, replica.now.mono_ms, succeeded=False)
    _repeat_history_check(replica)
    if peer is None:
        return

    if isinstance(replica.state, Follower) and replica.state.leader_id == peer:
        _handle_leader_failure(replica, replica.state, error)

    if (
        error is ErrorCode.UNSUPPORTED_VERSION
        and isinstance(replica.state, Prospective)
        and replica.may_stand
    ):
        # The voter does not support pre-votes, so start the election without them.
        become_candidate(replica)
    elif replica.voter_change is not None:
        from ottla.server.core.raft.rpcs import add_raft_voter

        add_raft_voter.handle_api_versions_failure(replica, peer, error)


def _repeat_history_check(replica: Replica) -> None:
    """Make a broker check the quorum again, in case the controllers come back without their data."""
    if replica.committed and not replica.unconfirmed and not replica.identity.can_become_voter:
        replica.unconfirmed = replica.committed
        replica.connections.abandon_requests()  # those requests were fetching from other offsets


def _handle_leader_failure(replica: Replica, follower: Follower, error: ErrorCode) -> None:
    """Start a pre-vote before the fetch timeout if the leader's process seems to have exited.

    When a process dies, its connections are closed and new ones are refused. If the leader is still alive, it
    will answer a fetch within a second, which clears the deadline.
    """
    if not (replica.config.detects_dead_leader and follower.has_fetched_from_leader):
        return

    grace_ms = {ErrorCode.NETWORK_EXCEPTION: RECONNECT_MS, ErrorCode.BROKER_NOT_AVAILABLE: 0}.get(error)
    if grace_ms is not None:
        deadline_ms = replica.now.mono_ms + grace_ms
        previous_ms = follower.reconnect_deadline_ms
        follower.reconnect_deadline_ms = deadline_ms if previous_ms is None else min(previous_ms, deadline_ms)


def handle_response(replica: Replica, correlation_id: int, response: Message) -> None:
    """Handle a response, unless its request was sent before the last role change."""
    peer = replica.connections.peer_of(correlation_id)
    if peer is not None:
        settled = _handle(replica, peer, response)
        replica.connections.finish(correlation_id, replica.now.mono_ms, succeeded=settled)


def _handle(replica: Replica, peer: int, response: Message) -> bool:
    match type(response).__name__:
        case "FetchResponse":
            from ottla.server.core.raft.rpcs import replication

            return replication.handle_response(replica, response)
        case "VoteResponse":
            from ottla.server.core.raft.rpcs import vote

            return vote.handle_response(replica, peer, response)
        case "BeginQuorumEpochResponse" | "EndQuorumEpochResponse":
            from ottla.server.core.raft.rpcs import quorum_epoch

            return quorum_epoch.handle_response(replica, peer, response)
        case "FetchSnapshotResponse":
            from ottla.server.core.raft.rpcs import snapshot_download

            return snapshot_download.handle_response(replica, response)
        case "UpdateRaftVoterResponse":
            from ottla.server.core.raft.rpcs import update_raft_voter

            return update_raft_voter.handle_response(replica, response)
        case "ApiVersionsResponse":
            from ottla.server.core.raft.rpcs import add_raft_voter

            return add_raft_voter.handle_api_versions_response(replica, peer, response)
        case "AddRaftVoterResponse":
            from ottla.server.core.raft.rpcs import add_raft_voter

            return add_raft_voter.handle_response(replica, response)
        case "RemoveRaftVoterResponse":
            from ottla.server.core.raft.rpcs import remove_raft_voter

            return remove_raft_voter.handle_response(replica, response)
        case name:
            raise AssertionError(f"{name} is not a response to the quorum")
