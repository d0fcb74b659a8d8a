"""DescribeQuorum (55), versions 0-2: describes the leader and all replicas (KIP-836, KIP-853)."""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.wire.messages import describe_quorum_request, describe_quorum_response
from ottla.server.core.raft.effects import Respond
from ottla.server.core.raft.events import RequestReceived
from ottla.server.core.raft.replica import Replica
from ottla.server.core.raft.roles.leader import Leader, ReplicaProgress
from ottla.server.core.raft.rpcs.envelope import PARTITION, only_partition


def handle_request(replica: Replica, event: RequestReceived) -> None:
    request = event.request
    assert isinstance(request, describe_quorum_request.DescribeQuorumRequest), (
        "messages are dispatched by type"
    )
    if only_partition(request.topics) is None:
        replica.emit(Respond(event.ticket, _unknown_partitions(request)))
        return

    leader = replica.state
    if not isinstance(leader, Leader):
        result = _error_result(PARTITION, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        replica.emit(Respond(event.ticket, _response(METADATA_TOPIC, result)))
        return
    replica.emit(Respond(event.ticket, _describe(replica, leader, event.version)))


def _describe(
    replica: Replica, leader: Leader, version: int
) -> describe_quorum_response.DescribeQuorumResponse:
    leader.remove_inactive_observers(replica.now.mono_ms)
    voters = [progress for _, progress in sorted(leader.voters.items())]
    observers = [progress for _, progress in sorted(leader.observers.items())]

    result = describe_quorum_response.PartitionData(
        partition_index=PARTITION,
        leader_id=leader.leader_id,
        leader_epoch=leader.epoch,
        high_watermark=leader.high_watermark if leader.high_watermark is not None else -1,
        current_voters=[_progress(replica, leader, progress, version) for progress in voters],
        observers=[_progress(replica, leader, progress, version) for progress in observers],
    )

    response = _response(METADATA_TOPIC, result)
    if version >= 2:
        response.nodes = [_node(progress) for progress in voters]
    return response


def _progress(
    replica: Replica, leader: Leader, progress: ReplicaProgress, version: int
) -> describe_quorum_response.ReplicaState:
    """Describe one replica's state. The leader itself always counts as caught up."""
    is_leader = progress.key.node_id == leader.leader_id
    end_offset = replica.log.end_offset if is_leader else progress.end_offset
    state = describe_quorum_response.ReplicaState(
        replica_id=progress.key.node_id,
        log_end_offset=end_offset if end_offset is not None else -1,
        last_caught_up_timestamp=replica.now.wall_ms if is_leader else progress.last_caught_up_wall_ms,
        last_fetch_timestamp=replica.now.wall_ms if is_leader else progress.last_fetch_wall_ms,
    )
    if version >= 2:
        state.replica_directory_id = progress.key.directory_id
    return state


def _node(progress: ReplicaProgress) -> describe_quorum_response.Node:
    listeners = [
        describe_quorum_response.Listener(name=name, host=address.host, port=address.port)
        for name, address in progress.endpoints.items()
    ]
    return describe_quorum_response.Node(node_id=progress.key.node_id, listeners=listeners)


def _unknown_partitions(
    request: describe_quorum_request.DescribeQuorumRequest,
) -> describe_quorum_response.DescribeQuorumResponse:
    topics = [
        describe_quorum_response.TopicData(
            topic_name=topic.topic_name,
            partitions=[
                _error_result(partition.partition_index, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
                for partition in topic.partitions
            ],
        )
        for topic in request.topics
    ]
    return describe_quorum_response.DescribeQuorumResponse(topics=topics)


def _error_result(index: int, error: ErrorCode) -> describe_quorum_response.PartitionData:
    return describe_quorum_response.PartitionData(
        partition_index=index, error_code=error, error_message=error.text
    )


def _response(
    topic: str, result: describe_quorum_response.PartitionData
) -> describe_quorum_response.DescribeQuorumResponse:
    topics = [describe_quorum_response.TopicData(topic_name=topic, partitions=[result])]
    return describe_quorum_response.DescribeQuorumResponse(topics=topics)
