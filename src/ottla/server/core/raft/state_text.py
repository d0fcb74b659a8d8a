"""Formats roles using the same names and fields as Kafka's log messages."""

from typing import TYPE_CHECKING, assert_never

from ottla.server.core.raft.roles.candidate import Candidate
from ottla.server.core.raft.roles.follower import Follower
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.roles.prospective import Prospective
from ottla.server.core.raft.roles.resigned import Resigned
from ottla.server.core.raft.roles.unattached import Unattached

if TYPE_CHECKING:
    from ottla.server.core.raft.replica import Replica, State


def describe_state(replica: "Replica", state: "State") -> str:
    """Describe the replica's role in one line."""
    quorum = f"voters={replica.voter_set.ids}, highWatermark={replica.high_watermark}"
    epoch = f"epoch={state.epoch}"
    leader = f"leaderId={state.leader_id}, votedKey={state.voted_key}"
    match state:
        case Leader():
            epoch_start = f"epochStartOffset={state.start_offset}"
            return f"Leader(localVoterNode={state.local.key}, {epoch}, {epoch_start}, {quorum})"
        case Follower():
            timeout = f"fetchTimeoutMs={replica.config.fetch_timeout_ms}"
            where = f"leader={state.leader_id}, leaderEndpoints={_endpoints(state)}"
            return f"FollowerState({timeout}, {epoch}, {where}, votedKey={state.voted_key}, {quorum})"
        case Unattached():
            return f"UnattachedState({epoch}, {leader}, {quorum})"
        case Prospective():
            return f"ProspectiveState({epoch}, {leader}, {quorum})"
        case Candidate():
            return f"CandidateState(localId={replica.node_id}, {epoch}, {quorum})"
        case Resigned():
            successors = [key.node_id for key in state.preferred_successors]
            return f"ResignedState(localId={replica.node_id}, {epoch}, preferredSuccessors={successors})"
        case _ as never:
            assert_never(never)


def _endpoints(state: Follower) -> str:
    return ", ".join(f"{name}://{host}:{port}" for name, (host, port) in state.leader_endpoints.items())
