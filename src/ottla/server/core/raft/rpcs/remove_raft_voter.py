"""RemoveRaftVoter (81), version 0: removes a voter (KIP-853). A leader that removes itself resigns later."""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import ZERO, Uuid
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.remove_raft_voter_request import RemoveRaftVoterRequest
from ottla.protocol.wire.messages.remove_raft_voter_response import RemoveRaftVoterResponse
from ottla.server.core.raft.events import RequestReceived
from ottla.server.core.raft.replica import Replica, VoterChange
from ottla.server.core.raft.roles.follower import Follower
from ottla.server.core.raft.rpcs.envelope import error_of
from ottla.server.core.raft.rpcs.voter_change import Refusal, append_voters, changeable_voters, refuse
from ottla.server.core.raft.voters import ReplicaKey, VoterSet


def build_request(replica: Replica, voter: ReplicaKey) -> RemoveRaftVoterRequest:
    """Build a request to remove `voter`, which is this node with its former directory."""
    return RemoveRaftVoterRequest(
        cluster_id=replica.identity.cluster_id,
        voter_id=voter.node_id,
        voter_directory_id=voter.directory_id,
    )


def handle_request(replica: Replica, event: RequestReceived) -> None:
    request = event.request
    assert isinstance(request, RemoveRaftVoterRequest), "messages are dispatched by type"

    changed = _remove_voter(replica, request)
    if isinstance(changed, Refusal):
        refuse(replica, event.ticket, RemoveRaftVoterResponse, changed)
        return

    deadline = replica.now.mono_ms + replica.config.request_timeout_ms
    end_offset = append_voters(replica, changed)
    replica.voter_change = VoterChange(event.ticket, RemoveRaftVoterResponse, deadline, end_offset=end_offset)


def handle_response(replica: Replica, response: Message) -> bool:
    """Handle the response to `build_request`. The request is repeated later if it is still needed."""
    assert isinstance(response, RemoveRaftVoterResponse), "messages are dispatched by type"
    settled = (ErrorCode.NONE, ErrorCode.REQUEST_TIMED_OUT, ErrorCode.VOTER_NOT_FOUND)
    if isinstance(replica.state, Follower):
        replica.state.update_voter_deadline_ms = replica.now.mono_ms + replica.config.fetch_timeout_ms
    return error_of(response.error_code) in settled


def _remove_voter(replica: Replica, request: RemoveRaftVoterRequest) -> VoterSet | Refusal:
    voters = changeable_voters(replica, request.cluster_id, "removing")
    if isinstance(voters, Refusal):
        return voters

    key = ReplicaKey(request.voter_id, Uuid(request.voter_directory_id))
    if key.node_id < 0 or key.directory_id == ZERO:
        return Refusal(ErrorCode.INVALID_REQUEST, "Remove voter request didn't include a valid voter")

    changed = voters.removed(key)
    if changed is not None:
        return changed
    known = ", ".join(str(voter.key) for voter in voters.voters())
    return Refusal(ErrorCode.VOTER_NOT_FOUND, f"Cannot remove voter {key} from the set of voters [{known}]")
