"""AddRaftVoter (80), versions 0-1: adds a controller to the voters (KIP-853).

The new voter must be nearly caught up. The leader sends an ApiVersions request to learn which kraft.versions
the new voter supports. Since version 1, the response can be sent before the change is committed.
"""

from ottla import __version__
from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import ZERO, Uuid
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import (
    add_raft_voter_request,
    add_raft_voter_response,
    api_versions_response,
)
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.server.core.raft.events import RequestReceived
from ottla.server.core.raft.replica import Replica, VoterChange
from ottla.server.core.raft.roles.follower import Follower
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.rpcs.envelope import error_of, named_endpoints
from ottla.server.core.raft.rpcs.voter_change import (
    Refusal,
    append_voters,
    changeable_voters,
    end_change,
    refuse,
)
from ottla.server.core.raft.voters import Endpoints, ReplicaKey, VersionRange, Voter

_CAUGHT_UP_MS = 3_600_000
"""A replica can only become a voter if it was caught up at some point within this period."""
_KRAFT_VERSION = "kraft.version"


def build_request(replica: Replica) -> add_raft_voter_request.AddRaftVoterRequest:
    """Build a request to add this replica as a voter (`controller.quorum.auto.join.enable`)."""
    return add_raft_voter_request.AddRaftVoterRequest(
        cluster_id=replica.identity.cluster_id,
        timeout_ms=replica.config.request_timeout_ms,
        voter_id=replica.node_id,
        voter_directory_id=replica.identity.key.directory_id,
        listeners=[
            add_raft_voter_request.Listener(name=name, host=address.host, port=address.port)
            for name, address in replica.identity.endpoints.items()
        ],
        ack_when_committed=False,
    )


def handle_request(replica: Replica, event: RequestReceived) -> None:
    request = event.request
    assert isinstance(request, add_raft_voter_request.AddRaftVoterRequest), "messages are dispatched by type"

    key = ReplicaKey(request.voter_id, Uuid(request.voter_directory_id))
    endpoints = named_endpoints(request.listeners)
    refusal = _validate(replica, request, key, endpoints)
    if refusal is not None:
        refuse(replica, event.ticket, add_raft_voter_response.AddRaftVoterResponse, refusal)
        return

    added = Voter(key, endpoints, VersionRange(0, 0))
    destination = added.node(replica.identity.listener)
    assert destination is not None, "its listener was checked"
    replica.send(
        destination, ApiVersionsRequest(client_software_name="ottla", client_software_version=__version__)
    )

    deadline = replica.now.mono_ms + replica.config.request_timeout_ms
    replica.voter_change = VoterChange(
        event.ticket,
        add_raft_voter_response.AddRaftVoterResponse,
        deadline,
        added,
        request.ack_when_committed,
    )


def handle_response(replica: Replica, response: Message) -> bool:
    """Handle the response to `build_request`. The request is repeated later if it is still needed."""
    assert isinstance(response, add_raft_voter_response.AddRaftVoterResponse), (
        "messages are dispatched by type"
    )
    settled = (ErrorCode.NONE, ErrorCode.REQUEST_TIMED_OUT, ErrorCode.DUPLICATE_VOTER)
    if isinstance(replica.state, Follower):
        replica.state.update_voter_deadline_ms = replica.now.mono_ms + replica.config.fetch_timeout_ms
    return error_of(response.error_code) in settled


def handle_api_versions_response(replica: Replica, peer: int, response: Message) -> bool:
    """Append the new voter set, now that the new voter has reported its supported versions."""
    assert isinstance(response, api_versions_response.ApiVersionsResponse), "messages are dispatched by type"
    change = replica.voter_change
    if change is None or change.added is None or change.added.key.node_id != peer:
        return True

    error = error_of(response.error_code)
    if error is not ErrorCode.NONE:
        message = f"Aborted add voter operation for since API_VERSIONS returned an error {error.name}"
        end_change(replica, change, ErrorCode.REQUEST_TIMED_OUT, message)
        return False

    levels = _supported_kraft_versions(response)
    refusal = _validate_new_voter(replica, change.added.key, levels)
    if refusal is not None:
        end_change(replica, change, refusal.error, refusal.message)
        return True

    voters = replica.voter_set.added(change.added._replace(kraft_versions=levels))
    assert voters is not None, "the replica is not a voter yet, and there is one change at a time"
    change.end_offset = append_voters(replica, voters)
    change.added = None

    if not change.acknowledge_when_committed and change.ticket is not None:
        refuse(replica, change.ticket, add_raft_voter_response.AddRaftVoterResponse, Refusal(ErrorCode.NONE))
        change.ticket = None
    return True


def handle_api_versions_failure(replica: Replica, peer: int, error: ErrorCode) -> None:
    """Handle a failed request to the new voter."""
    change = replica.voter_change
    if change is not None and change.added is not None and change.added.key.node_id == peer:
        message = f"Aborted add voter operation for since API_VERSIONS returned an error {error.name}"
        end_change(replica, change, ErrorCode.REQUEST_TIMED_OUT, message)


def _validate(
    replica: Replica,
    request: add_raft_voter_request.AddRaftVoterRequest,
    key: ReplicaKey,
    endpoints: Endpoints,
) -> Refusal | None:
    voters = changeable_voters(replica, request.cluster_id, "adding")
    if isinstance(voters, Refusal) and voters.error in (
        ErrorCode.INCONSISTENT_CLUSTER_ID,
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        ErrorCode.BROKER_NOT_AVAILABLE,
    ):
        return voters

    if key.node_id < 0 or key.directory_id == ZERO:
        return Refusal(ErrorCode.INVALID_REQUEST, "Add voter request didn't include a valid voter")
    listener = replica.identity.listener
    if listener not in endpoints:
        return Refusal(
            ErrorCode.INVALID_REQUEST,
            f"Add voter request didn't include the endpoint ({dict(endpoints)}) for the default listener "
            f"{listener}",
        )

    if isinstance(voters, Refusal):
        return voters
    if key.node_id in voters.by_id:
        known = ", ".join(str(voter.key) for voter in voters.voters())
        return Refusal(
            ErrorCode.DUPLICATE_VOTER,
            f"The voter id for {key} is already part of the set of voters [{known}].",
        )
    if replica.connections.busy_until(key.node_id, replica.now.mono_ms) is not None:
        return Refusal(ErrorCode.REQUEST_TIMED_OUT, f"New voter {key} is not ready to receive requests")
    return None


def _supported_kraft_versions(response: api_versions_response.ApiVersionsResponse) -> VersionRange:
    """Return the supported kraft.versions. A node that omits the feature supports only version 0."""
    for feature in response.supported_features:
        if feature.name == _KRAFT_VERSION:
            return VersionRange(feature.min_version, feature.max_version)
    return VersionRange(0, 0)


def _validate_new_voter(replica: Replica, key: ReplicaKey, levels: VersionRange) -> Refusal | None:
    level = replica.voters.kraft_version
    if not levels.lowest <= level <= levels.highest:
        return Refusal(
            ErrorCode.INVALID_REQUEST,
            f"Aborted add voter operation for {key} since the kraft.version range (min: {levels.lowest}, "
            f"max: {levels.highest}) doesn't support the finalized version {level}",
        )
    if not _is_caught_up(replica, key):
        return Refusal(
            ErrorCode.REQUEST_TIMED_OUT, f"Aborted add voter operation for {key} since it is lagging behind"
        )
    return None


def _is_caught_up(replica: Replica, key: ReplicaKey) -> bool:
    leader = replica.state
    progress = leader.observers.get(key) if isinstance(leader, Leader) else None
    if progress is None or progress.last_caught_up_wall_ms < 0 or progress.last_fetch_ms is None:
        return False
    return progress.last_fetch_ms > replica.now.mono_ms - _CAUGHT_UP_MS
