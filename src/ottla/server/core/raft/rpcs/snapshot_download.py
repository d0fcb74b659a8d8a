"""The follower's side of FetchSnapshot (59), for records the leader's log no longer has (KIP-630)."""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import fetch_snapshot_request, fetch_snapshot_response
from ottla.server.core.raft.batches import InvalidBatch, read_batches
from ottla.server.core.raft.control_records import apply_control_records
from ottla.server.core.raft.effects import (
    BatchesRejected,
    CompleteSnapshot,
    DiscardSnapshot,
    HighWatermarkAdvanced,
    LoadSnapshot,
    LogMessage,
    RestartLogAt,
    WriteSnapshotChunk,
)
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.replica import InconsistentQuorum, Replica
from ottla.server.core.raft.roles.follower import FetchingSnapshot, Follower
from ottla.server.core.raft.rpcs.envelope import (
    PARTITION,
    error_of,
    handle_common_response,
    handle_top_level_error,
    leadership_in,
    only_partition,
)
from ottla.server.core.raft.rpcs.replication import reset_fetch_timeout


def build_request(
    replica: Replica, fetching: FetchingSnapshot
) -> fetch_snapshot_request.FetchSnapshotRequest:
    partition = fetch_snapshot_request.PartitionSnapshot(
        partition=PARTITION,
        current_leader_epoch=replica.state.epoch,
        snapshot_id=fetch_snapshot_request.SnapshotId(
            end_offset=fetching.snapshot.offset, epoch=fetching.snapshot.epoch
        ),
        position=fetching.position,
        replica_directory_id=replica.identity.key.directory_id,
    )
    return fetch_snapshot_request.FetchSnapshotRequest(
        cluster_id=replica.identity.cluster_id,
        replica_id=replica.node_id,
        max_bytes=replica.config.fetch_snapshot_max_bytes,
        topics=[fetch_snapshot_request.TopicSnapshot(name=METADATA_TOPIC, partitions=[partition])],
    )


def handle_response(replica: Replica, response: Message) -> bool:
    assert isinstance(response, fetch_snapshot_response.FetchSnapshotResponse), (
        "messages are dispatched by type"
    )
    top_level = error_of(response.error_code)
    if top_level is not ErrorCode.NONE:
        return handle_top_level_error(replica, top_level, response)

    partition = only_partition(response.topics, topic_name="name", index="index")
    if partition is None:
        return False
    leader = partition.current_leader
    leadership = leadership_in(replica, leader.leader_id, leader.leader_epoch, response.node_endpoints)
    error = error_of(partition.error_code)
    handled = handle_common_response(replica, error, leadership)
    if handled is not None:
        return handled

    follower = replica.state
    if not isinstance(follower, Follower) or follower.fetching_snapshot is None:
        return True
    if error in (ErrorCode.SNAPSHOT_NOT_FOUND, ErrorCode.POSITION_OUT_OF_RANGE):
        # The leader has deleted this snapshot. Its next fetch response will name a newer one.
        replica.emit(DiscardSnapshot(follower.fetching_snapshot.snapshot))
        follower.fetching_snapshot = None
    elif error is not ErrorCode.NONE:
        return False
    else:
        _apply_or_discard(replica, follower, follower.fetching_snapshot, partition)

    reset_fetch_timeout(replica, follower)
    return True


def _apply_or_discard(
    replica: Replica,
    follower: Follower,
    fetching: FetchingSnapshot,
    partition: fetch_snapshot_response.PartitionSnapshot,
) -> None:
    try:
        _apply(replica, follower, fetching, partition)
    except InvalidBatch as damage:
        replica.emit(BatchesRejected(str(damage)))
        replica.emit(DiscardSnapshot(fetching.snapshot))
        follower.fetching_snapshot = None


def _apply(
    replica: Replica,
    follower: Follower,
    fetching: FetchingSnapshot,
    partition: fetch_snapshot_response.PartitionSnapshot,
) -> None:
    received = EpochAndOffset(partition.snapshot_id.epoch, partition.snapshot_id.end_offset)
    if received != fetching.snapshot or partition.position != fetching.position:
        raise InconsistentQuorum(
            "Received fetch snapshot response with an invalid id or position. "
            f"Expected {fetching.snapshot} at {fetching.position}; "
            f"Received {received} at {partition.position}"
        )

    data = bytes(partition.unaligned_records)
    replica.emit(WriteSnapshotChunk(fetching.snapshot, fetching.position, data))
    fetching.position += len(data)
    _keep_first_batch(fetching, data)

    if fetching.position >= partition.size:
        if not fetching.first_batch:
            raise InvalidBatch(f"Snapshot {fetching.snapshot} does not contain a complete batch")
        follower.fetching_snapshot = None
        _replace_log(replica, fetching)


def _keep_first_batch(fetching: FetchingSnapshot, data: bytes) -> None:
    if fetching.first_batch:
        return

    fetching.head += data
    for batch in read_batches(fetching.head):
        fetching.first_batch = bytes(batch.data)
        break
    if fetching.first_batch:
        fetching.head = bytearray()


def _replace_log(replica: Replica, fetching: FetchingSnapshot) -> None:
    """Replace the entire log with the downloaded snapshot."""
    snapshot = fetching.snapshot
    log = replica.log
    if snapshot.offset < (replica.high_watermark or 0):
        raise InconsistentQuorum(
            f"The leader's snapshot {snapshot} ends below the current high watermark {replica.high_watermark}"
        )

    older = tuple(sorted(known for known in log.snapshot_sizes if known < snapshot))
    replica.emit(CompleteSnapshot(snapshot))
    replica.emit(RestartLogAt(snapshot, older))
    place = f"({snapshot.offset}, {snapshot.epoch})"
    replica.emit(LogMessage(f"Fully truncated the log at {place} after downloading snapshot {snapshot}"))

    log.restart_at(snapshot, fetching.position)
    replica.syncing_to = min(replica.syncing_to, snapshot.offset)
    replica.voters.clear()
    for batch in read_batches(fetching.first_batch):
        apply_control_records(replica.voters, batch, at_offset=snapshot.offset - 1)
    replica.persist()

    replica.emit(LoadSnapshot(snapshot))
    if replica.advance_high_watermark(snapshot.offset):
        replica.emit(HighWatermarkAdvanced(snapshot.offset))
