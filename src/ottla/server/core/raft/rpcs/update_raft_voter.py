"""UpdateRaftVoter (82), version 0: updates a voter's directory, endpoints and versions (KIP-853).

Under kraft.version 0, the leader keeps these details in memory, ready for an upgrade to version 1. After the
upgrade, the details are written to the log.
"""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import ZERO, Uuid
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import update_raft_voter_request, update_raft_voter_response
from ottla.server.core.raft.control_records import control_records_batch, voter_set_record
from ottla.server.core.raft.effects import Respond
from ottla.server.core.raft.events import RequestReceived
from ottla.server.core.raft.leader_log import append_as_leader
from ottla.server.core.raft.replica import Replica
from ottla.server.core.raft.roles.follower import Follower
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.rpcs.envelope import (
    LeaderAndEpoch,
    error_of,
    handle_common_response,
    has_valid_cluster_id,
    leader_id_or_none,
    named_endpoints,
    validate_leader_only_request,
)
from ottla.server.core.raft.rpcs.replication import reset_fetch_timeout
from ottla.server.core.raft.voters import (
    SUPPORTED_KRAFT_VERSIONS,
    Address,
    ReplicaKey,
    VersionRange,
    Voter,
    VoterSet,
)


def build_request(replica: Replica) -> update_raft_voter_request.UpdateRaftVoterRequest:
    return update_raft_voter_request.UpdateRaftVoterRequest(
        cluster_id=replica.identity.cluster_id,
        current_leader_epoch=replica.state.epoch,
        voter_id=replica.node_id,
        voter_directory_id=replica.identity.key.directory_id,
        listeners=[
            update_raft_voter_request.Listener(name=name, host=address.host, port=address.port)
            for name, address in replica.identity.endpoints.items()
        ],
        kraft_version_feature=update_raft_voter_request.KRaftVersionFeature(
            min_supported_version=SUPPORTED_KRAFT_VERSIONS.lowest,
            max_supported_version=SUPPORTED_KRAFT_VERSIONS.highest,
        ),
    )


def handle_request(replica: Replica, event: RequestReceived) -> None:
    request = event.request
    assert isinstance(request, update_raft_voter_request.UpdateRaftVoterRequest), (
        "messages are dispatched by type"
    )

    error = _apply(replica, request)
    response = update_raft_voter_response.UpdateRaftVoterResponse(error_code=error)
    response.current_leader.leader_id = leader_id_or_none(replica)
    response.current_leader.leader_epoch = replica.state.epoch
    address = replica.state.leader_endpoints.get(event.listener)
    if address is not None:
        response.current_leader.host, response.current_leader.port = address
    replica.emit(Respond(event.ticket, response))


def handle_response(replica: Replica, response: Message) -> bool:
    assert isinstance(response, update_raft_voter_response.UpdateRaftVoterResponse), (
        "messages are dispatched by type"
    )

    leader = response.current_leader
    error = error_of(response.error_code)
    leadership = LeaderAndEpoch(None, leader.leader_epoch, {})
    if leader.leader_id >= 0:
        endpoints = {replica.identity.listener: Address(leader.host, leader.port)} if leader.host else {}
        known = endpoints or replica.voter_set.endpoints(leader.leader_id)
        leadership = LeaderAndEpoch(leader.leader_id, leader.leader_epoch, known)

    handled = handle_common_response(replica, error, leadership)
    if handled is not None:
        return handled
    if error not in (ErrorCode.NONE, ErrorCode.UNSUPPORTED_VERSION):
        return False

    if isinstance(replica.state, Follower):
        replica.state.has_updated_leader = True
        reset_fetch_timeout(replica, replica.state)
    return True


def _apply(replica: Replica, request: update_raft_voter_request.UpdateRaftVoterRequest) -> ErrorCode:
    if not has_valid_cluster_id(replica, request.cluster_id):
        return ErrorCode.INCONSISTENT_CLUSTER_ID
    refused = validate_leader_only_request(replica, request.current_leader_epoch)
    leader = replica.state
    if refused is not None or not isinstance(leader, Leader):
        return refused or ErrorCode.NOT_LEADER_OR_FOLLOWER

    voter = _voter(replica, request)
    if voter is None:
        return ErrorCode.INVALID_REQUEST
    voters = _committed_voters(replica, leader)
    if voters is None:
        return ErrorCode.REQUEST_TIMED_OUT

    level = replica.voters.kraft_version
    if not voter.kraft_versions.lowest <= level <= voter.kraft_versions.highest:
        return ErrorCode.INVALID_REQUEST

    updated = voters.updated(voter, ignoring_directory=level == 0)
    if updated is None:
        return ErrorCode.VOTER_NOT_FOUND
    if level == 0:
        leader.volatile_voters = updated
    else:
        append_as_leader(
            replica, leader, control_records_batch([voter_set_record(updated)], replica.now.wall_ms)
        )

    if voter.key.node_id != replica.node_id:
        leader.update_check_quorum(voter.key, replica.now.mono_ms)
    return ErrorCode.NONE


def _voter(replica: Replica, request: update_raft_voter_request.UpdateRaftVoterRequest) -> Voter | None:
    """Return the voter that the request describes, or None if the description is invalid."""
    feature = request.kraft_version_feature
    endpoints = named_endpoints(request.listeners)
    levels = VersionRange(feature.min_supported_version, feature.max_supported_version)
    key = ReplicaKey(request.voter_id, Uuid(request.voter_directory_id))
    is_named = key.node_id >= 0 and key.directory_id != ZERO
    if not is_named or replica.identity.listener not in endpoints or not 0 <= levels.lowest <= levels.highest:
        return None
    return Voter(key, endpoints, levels)


def _committed_voters(replica: Replica, leader: Leader) -> VoterSet | None:
    """Return the voters, or None until the leader's epoch and any earlier change are committed."""
    if leader.high_watermark is None:
        return None
    if replica.voters.kraft_version == 0:
        return leader.volatile_voters
    offset = replica.voters.last_offset
    return replica.voter_set if offset is not None and offset < leader.high_watermark else None
