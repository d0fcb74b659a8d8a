"""FetchSnapshot (59), versions 0-1: serves a chunk of a snapshot (KIP-630)."""

from collections.abc import Sequence

from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.messages import fetch_snapshot_request, fetch_snapshot_response
from ottla.server.core.raft.effects import Respond, RespondFromSnapshot
from ottla.server.core.raft.events import RequestReceived
from ottla.server.core.raft.positions import BOOTSTRAP_SNAPSHOT, EpochAndOffset
from ottla.server.core.raft.replica import Replica
from ottla.server.core.raft.roles.leader import Leader
from ottla.server.core.raft.rpcs.envelope import (
    PARTITION,
    has_valid_cluster_id,
    leader_id_or_none,
    leader_nodes,
    only_partition,
    validate_leader_only_request,
)
from ottla.server.core.raft.voters import ReplicaKey


def handle_request(replica: Replica, event: RequestReceived) -> None:
    request = event.request
    assert isinstance(request, fetch_snapshot_request.FetchSnapshotRequest), "messages are dispatched by type"

    if not has_valid_cluster_id(replica, request.cluster_id):
        _send_top_level_error(replica, event, ErrorCode.INCONSISTENT_CLUSTER_ID)
        return
    partition = only_partition(request.topics, topic_name="name", index="partition")
    if partition is None:
        _send_unknown_partition(replica, event, request.topics)
        return

    snapshot_id = EpochAndOffset(partition.snapshot_id.epoch, partition.snapshot_id.end_offset)
    error = _validate(replica, partition, snapshot_id)
    result = fetch_snapshot_response.PartitionSnapshot(
        index=PARTITION,
        error_code=error,
        current_leader=fetch_snapshot_response.LeaderIdAndEpoch(
            leader_id=leader_id_or_none(replica), leader_epoch=replica.state.epoch
        ),
    )
    response = _response(replica, event, METADATA_TOPIC, result)
    leader = replica.state
    if error is not ErrorCode.NONE or not isinstance(leader, Leader):
        replica.emit(Respond(event.ticket, response))
        return

    fetching = ReplicaKey(request.replica_id, Uuid(partition.replica_directory_id))
    if fetching.node_id >= 0 and fetching.node_id != replica.node_id:
        leader.update_check_quorum(fetching, replica.now.mono_ms)

    result.snapshot_id = fetch_snapshot_response.SnapshotId(
        end_offset=snapshot_id.offset, epoch=snapshot_id.epoch
    )
    result.size = replica.log.snapshot_sizes[snapshot_id]
    result.position = partition.position
    max_bytes = min(request.max_bytes, result.size)
    replica.emit(RespondFromSnapshot(event.ticket, response, snapshot_id, partition.position, max_bytes))


def _validate(
    replica: Replica, partition: fetch_snapshot_request.PartitionSnapshot, snapshot_id: EpochAndOffset
) -> ErrorCode:
    refused = validate_leader_only_request(replica, partition.current_leader_epoch)
    if refused is not None:
        return refused

    # The bootstrap snapshot is never served, because the first leader appended its records to the log.
    size = replica.log.snapshot_sizes.get(snapshot_id) if snapshot_id != BOOTSTRAP_SNAPSHOT else None
    if size is None:
        return ErrorCode.SNAPSHOT_NOT_FOUND
    if not 0 <= partition.position < size:
        return ErrorCode.POSITION_OUT_OF_RANGE
    return ErrorCode.NONE


def _response(
    replica: Replica, event: RequestReceived, topic: str, result: fetch_snapshot_response.PartitionSnapshot
) -> fetch_snapshot_response.FetchSnapshotResponse:
    return fetch_snapshot_response.FetchSnapshotResponse(
        topics=[fetch_snapshot_response.TopicSnapshot(name=topic, partitions=[result])],
        node_endpoints=leader_nodes(
            replica, event.listener, fetch_snapshot_response.NodeEndpoint, is_supported=event.version >= 1
        ),
    )


def _send_unknown_partition(
    replica: Replica, event: RequestReceived, topics: Sequence[fetch_snapshot_request.TopicSnapshot]
) -> None:
    if not topics or not topics[0].partitions:
        _send_top_level_error(replica, event, ErrorCode.INVALID_REQUEST)
        return
    result = fetch_snapshot_response.PartitionSnapshot(
        index=topics[0].partitions[0].partition, error_code=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    )
    replica.emit(Respond(event.ticket, _response(replica, event, topics[0].name, result)))


def _send_top_level_error(replica: Replica, event: RequestReceived, error: ErrorCode) -> None:
    response = fetch_snapshot_response.FetchSnapshotResponse(error_code=error)
    replica.emit(Respond(event.ticket, response))
