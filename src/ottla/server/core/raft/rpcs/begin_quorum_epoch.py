"""BeginQuorumEpoch (53), versions 0-1: announces a new leader to the voters (KIP-595, KIP-853)."""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import begin_quorum_epoch_request, begin_quorum_epoch_response
from ottla.server.core.raft.effects import Respond
from ottla.server.core.raft.events import RequestReceived
from ottla.server.core.raft.replica import Replica
from ottla.server.core.raft.roles.leader import Leader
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


def build_request(replica: Replica, voter: ReplicaKey) -> begin_quorum_epoch_request.BeginQuorumEpochRequest:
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


def handle_request(replica: Replica, event: RequestReceived) -> None:
    request = event.request
    assert isinstance(request, begin_quorum_epoch_request.BeginQuorumEpochRequest), (
        "messages are dispatched by type"
    )
    if not has_valid_cluster_id(replica, request.cluster_id):
        _send_top_level_error(replica, event, ErrorCode.INCONSISTENT_CLUSTER_ID)
        return
    partition = only_partition(request.topics)
    if partition is None:
        _send_top_level_error(replica, event, ErrorCode.INVALID_REQUEST)
        return
    error = _follow(replica, request, partition)
    result = begin_quorum_epoch_response.PartitionData(
        partition_index=PARTITION,
        error_code=error,
        leader_id=leader_id_or_none(replica),
        leader_epoch=replica.state.epoch,
    )
    response = begin_quorum_epoch_response.BeginQuorumEpochResponse(
        topics=[begin_quorum_epoch_response.TopicData(topic_name=METADATA_TOPIC, partitions=[result])],
        node_endpoints=leader_nodes(
            replica, event.listener, begin_quorum_epoch_response.NodeEndpoint, is_supported=event.version >= 1
        ),
    )
    replica.emit(Respond(event.ticket, response))


def handle_response(replica: Replica, node_id: int, response: Message) -> bool:
    assert isinstance(response, begin_quorum_epoch_response.BeginQuorumEpochResponse), (
        "messages are dispatched by type"
    )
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
    if isinstance(replica.state, Leader) and node_id in replica.state.voters:
        replica.state.voters[node_id].has_acknowledged = True
    return True


def _follow(
    replica: Replica,
    request: begin_quorum_epoch_request.BeginQuorumEpochRequest,
    partition: begin_quorum_epoch_request.PartitionData,
) -> ErrorCode:
    refused = validate_claimed_leadership(replica, partition.leader_id, partition.leader_epoch)
    if refused is not None:
        return refused
    endpoints = named_endpoints(request.leader_endpoints) or replica.voter_set.endpoints(partition.leader_id)
    maybe_transition(replica, partition.leader_id, partition.leader_epoch, endpoints)
    if not is_for_this_replica(replica, request.voter_id, partition.voter_directory_id):
        return ErrorCode.INVALID_VOTER_KEY
    return ErrorCode.NONE


def _send_top_level_error(replica: Replica, event: RequestReceived, error: ErrorCode) -> None:
    response = begin_quorum_epoch_response.BeginQuorumEpochResponse(error_code=error)
    replica.emit(Respond(event.ticket, response))
