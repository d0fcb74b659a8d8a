"""The announcements that a leader sends to the voters (KIP-595, KIP-853).

BeginQuorumEpoch (53) announces a new leader. EndQuorumEpoch (54) announces that a leader is resigning, and
lists its preferred successors. Both support versions 0-1, and their responses have the same fields.
"""

from collections.abc import Sequence
from types import ModuleType
from typing import Any

from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import (
    begin_quorum_epoch_request,
    begin_quorum_epoch_response,
    end_quorum_epoch_request,
    end_quorum_epoch_response,
)
from ottla.server.core.raft.effects import LogMessage, Respond
from ottla.server.core.raft.events import RequestReceived
from ottla.server.core.raft.replica import Replica
from ottla.server.core.raft.roles.follower import Follower
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.roles.resigned import Resigned
from ottla.server.core.raft.rpcs.envelope import (
    PARTITION,
    error_of,
    handle_common_response,
    handle_top_level_error,
    has_valid_cluster_id,
    is_for_this_replica,
    leader_id_or_none,
    leader_nodes,
    leadership_in,
    named_endpoints,
    only_partition,
    validate_claimed_leadership,
)
from ottla.server.core.raft.transitions import maybe_transition
from ottla.server.core.raft.voters import ReplicaKey

_Request = begin_quorum_epoch_request.BeginQuorumEpochRequest | end_quorum_epoch_request.EndQuorumEpochRequest
_Response = (
    begin_quorum_epoch_response.BeginQuorumEpochResponse | end_quorum_epoch_response.EndQuorumEpochResponse
)


def build_begin_request(
    replica: Replica, voter: ReplicaKey
) -> begin_quorum_epoch_request.BeginQuorumEpochRequest:
    partition = begin_quorum_epoch_request.PartitionData(
        partition_index=PARTITION,
        voter_directory_id=voter.directory_id,
        leader_id=replica.node_id,
        leader_epoch=replica.state.epoch,
    )
    return begin_quorum_epoch_request.BeginQuorumEpochRequest(
        cluster_id=replica.identity.cluster_id,
        voter_id=voter.node_id,
        topics=[begin_quorum_epoch_request.TopicData(topic_name=METADATA_TOPIC, partitions=[partition])],
        leader_endpoints=[
            begin_quorum_epoch_request.LeaderEndpoint(name=name, host=address.host, port=address.port)
            for name, address in replica.identity.endpoints.items()
        ],
    )


def build_end_request(replica: Replica, resigned: Resigned) -> end_quorum_epoch_request.EndQuorumEpochRequest:
    successors = resigned.preferred_successors
    partition = end_quorum_epoch_request.PartitionData(
        partition_index=PARTITION,
        leader_id=replica.node_id,
        leader_epoch=resigned.epoch,
        preferred_successors=[key.node_id for key in successors],
        preferred_candidates=[
            end_quorum_epoch_request.ReplicaInfo(
                candidate_id=key.node_id, candidate_directory_id=key.directory_id
            )
            for key in successors
        ],
    )
    return end_quorum_epoch_request.EndQuorumEpochRequest(
        cluster_id=replica.identity.cluster_id,
        topics=[end_quorum_epoch_request.TopicData(topic_name=METADATA_TOPIC, partitions=[partition])],
    )


def handle_request(replica: Replica, event: RequestReceived) -> None:
    request = event.request
    response: Message
    if isinstance(request, begin_quorum_epoch_request.BeginQuorumEpochRequest):
        fields = _handle_announcement(replica, event, request, begin_quorum_epoch_response)
        response = begin_quorum_epoch_response.BeginQuorumEpochResponse(**fields)
    else:
        assert isinstance(request, end_quorum_epoch_request.EndQuorumEpochRequest), "dispatched by type"
        fields = _handle_announcement(replica, event, request, end_quorum_epoch_response)
        response = end_quorum_epoch_response.EndQuorumEpochResponse(**fields)
    replica.emit(Respond(event.ticket, response))


def handle_response(replica: Replica, node_id: int, response: Message) -> bool:
    assert isinstance(response, _Response), "messages are dispatched by type"
    top_level = error_of(response.error_code)
    if top_level is not ErrorCode.NONE:
        return handle_top_level_error(replica, top_level, response)

    partition = only_partition(response.topics)
    if partition is None:
        return False
    leadership = leadership_in(replica, partition.leader_id, partition.leader_epoch, response.node_endpoints)
    handled = handle_common_response(replica, error_of(partition.error_code), leadership)
    if handled is not None:
        return handled
    if partition.error_code != ErrorCode.NONE:
        return False

    state = replica.state
    if isinstance(response, begin_quorum_epoch_response.BeginQuorumEpochResponse):
        if isinstance(state, Leader) and node_id in state.voters:
            state.voters[node_id].has_acknowledged = True
    elif isinstance(state, Resigned):
        state.unacknowledged.discard(node_id)
    return True


def election_backoff_ms(backoff_max_ms: int, successors: Sequence[ReplicaKey], own: ReplicaKey) -> int:
    """Return how long to wait before an election.

    The best successor doesn't wait at all, and the backoff doubles for each later position in the list.
    """
    position = next((index for index, key in enumerate(successors) if _is_own(key, own)), len(successors))
    if position == 0:
        return 0
    if position >= len(successors):
        return backoff_max_ms
    return min(backoff_max_ms, (backoff_max_ms >> (len(successors) - 1)) << (position - 1))


def _is_own(key: ReplicaKey, own: ReplicaKey) -> bool:
    return key in (own, ReplicaKey(own.node_id))


def _handle_announcement(
    replica: Replica, event: RequestReceived, request: _Request, messages: ModuleType
) -> dict[str, Any]:
    """Return the response's fields. `messages` is the module that defines the response classes."""
    if not has_valid_cluster_id(replica, request.cluster_id):
        return {"error_code": ErrorCode.INCONSISTENT_CLUSTER_ID}
    partition = only_partition(request.topics)
    if partition is None:
        return {"error_code": ErrorCode.INVALID_REQUEST}

    error = _follow(replica, request, partition)
    result = messages.PartitionData(
        partition_index=PARTITION,
        error_code=error,
        leader_id=leader_id_or_none(replica),
        leader_epoch=replica.state.epoch,
    )
    return {
        "topics": [messages.TopicData(topic_name=METADATA_TOPIC, partitions=[result])],
        "node_endpoints": leader_nodes(
            replica, event.listener, messages.NodeEndpoint, is_supported=event.version >= 1
        ),
    }


def _follow(replica: Replica, request: _Request, partition: Any) -> ErrorCode:
    """Follow the leader that sent the request, if its claim is valid."""
    refused = validate_claimed_leadership(replica, partition.leader_id, partition.leader_epoch)
    if refused is not None:
        return refused

    endpoints = named_endpoints(request.leader_endpoints) or replica.voter_set.endpoints(partition.leader_id)
    maybe_transition(replica, partition.leader_id, partition.leader_epoch, endpoints)
    if isinstance(request, end_quorum_epoch_request.EndQuorumEpochRequest):
        _schedule_election(replica, partition)
    elif not is_for_this_replica(replica, request.voter_id, partition.voter_directory_id):
        return ErrorCode.INVALID_VOTER_KEY
    return ErrorCode.NONE


def _schedule_election(replica: Replica, partition: end_quorum_epoch_request.PartitionData) -> None:
    state = replica.state
    if isinstance(state, Follower) and state.leader_id == partition.leader_id:
        backoff_ms = election_backoff_ms(
            replica.config.election_backoff_max_ms, _successors(partition), replica.identity.key
        )
        state.fetch_deadline_ms = replica.now.mono_ms + backoff_ms
        leader = f"leader {state.leader_id} in epoch {state.epoch}"
        overriding = f"Overriding follower fetch timeout to {backoff_ms}"
        replica.emit(LogMessage(f"{overriding} after receiving EndQuorumEpoch request from {leader}"))


def _successors(partition: end_quorum_epoch_request.PartitionData) -> list[ReplicaKey]:
    if partition.preferred_candidates:
        return [
            ReplicaKey(info.candidate_id, Uuid(info.candidate_directory_id))
            for info in partition.preferred_candidates
        ]
    return [ReplicaKey(node_id) for node_id in partition.preferred_successors]
