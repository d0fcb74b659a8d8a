"""Fetch (1), as sent by Raft followers and observers (KIP-595).

KRaft has no separate acknowledgement. A fetch asks for new records and, at the same time, tells the leader
that it can count all earlier ones towards a commit.

Invariants:

- A voter fetches only when its whole log is synced.
- Appended batches follow each other without gaps, and their epochs never decrease.
- The high watermark advances only on a response that continues our log, and never passes our log end.
- Committed records are never truncated. If a leader asks for that, we raise `DivergedHistory`.
- While `replica.unconfirmed` is set, we only verify that batch, and apply nothing (see `history_check.py`).

For example, follower B receives offsets 100 to 109 from leader A, syncs them, and then fetches from 110. With
three voters, A can now commit them even though C is still at 100.

Fetching while the sync is still running would be faster. But B could then lose those records in a power cut
after A had committed them, and B and C could elect a leader that doesn't have them.
"""

from itertools import islice

from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.uuid import METADATA_TOPIC_ID
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import fetch_request, fetch_response
from ottla.server.core.raft import empty_voter
from ottla.server.core.raft.batches import BatchView, InvalidBatch, read_batches
from ottla.server.core.raft.control_records import apply_control_records
from ottla.server.core.raft.effects import (
    Append,
    BatchesRejected,
    HighWatermarkAdvanced,
    LogMessage,
    TruncateTo,
)
from ottla.server.core.raft.history_check import CommittedBatch, LostMetadata
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.replica import DivergedHistory, Replica
from ottla.server.core.raft.roles.follower import FetchingSnapshot, Follower
from ottla.server.core.raft.rpcs.envelope import (
    PARTITION,
    error_of,
    handle_common_response,
    handle_top_level_error,
    leadership_in,
)
from ottla.server.core.raft.syncing import truncate_log


def build_request(replica: Replica) -> fetch_request.FetchRequest:
    """Build a fetch for the records after our log end, which also acknowledges all earlier ones."""
    assert not replica.must_sync or not replica.has_unsynced(), "a fetch acknowledges only synced records"
    end = replica.unconfirmed or replica.log.end
    # Omit our replica id. Otherwise the leader would see the earlier offset and conclude that we have lost
    # records.
    replica_id = -1 if replica.unconfirmed else replica.node_id

    partition = fetch_request.FetchPartition(
        partition=PARTITION,
        current_leader_epoch=replica.state.epoch,
        fetch_offset=end.offset,
        last_fetched_epoch=end.epoch,
        replica_directory_id=replica.identity.key.directory_id,
        high_watermark=replica.high_watermark if replica.high_watermark is not None else -1,
    )
    topic = fetch_request.FetchTopic(topic=METADATA_TOPIC, topic_id=METADATA_TOPIC_ID, partitions=[partition])
    return fetch_request.FetchRequest(
        cluster_id=replica.identity.cluster_id,
        replica_state=fetch_request.ReplicaState(replica_id=replica_id),
        max_wait_ms=replica.config.fetch_max_wait_ms,
        max_bytes=replica.config.fetch_max_bytes,
        topics=[topic],
    )


def handle_response(replica: Replica, response: Message) -> bool:
    assert isinstance(response, fetch_response.FetchResponse), "messages are dispatched by type"
    top_level = error_of(response.error_code)
    if top_level is not ErrorCode.NONE:
        return handle_top_level_error(replica, top_level, response)

    partition = _only_partition(response)
    if partition is None:
        return False
    leader = partition.current_leader
    leadership = leadership_in(replica, leader.leader_id, leader.leader_epoch, response.node_endpoints)
    if replica.unconfirmed and leader.leader_id >= 0 and leader.leader_epoch < replica.unconfirmed.epoch:
        # Keep asking, because this controller may just be partitioned from the others.
        replica.emit(LogMessage(str(LostMetadata(replica.unconfirmed)), is_error=True))

    handled = handle_common_response(replica, error_of(partition.error_code), leadership)
    if handled is not None:
        return handled

    follower = replica.state
    if partition.error_code != ErrorCode.NONE:
        return False
    if isinstance(follower, Follower):
        _apply(replica, follower, partition)
        reset_fetch_timeout(replica, follower)
    return True


def reset_fetch_timeout(replica: Replica, follower: Follower) -> None:
    follower.fetch_deadline_ms = replica.now.mono_ms + replica.config.fetch_timeout_ms
    follower.reconnect_deadline_ms = None
    follower.has_fetched_from_leader = True


def _apply(replica: Replica, follower: Follower, partition: fetch_response.PartitionData) -> None:
    diverging = partition.diverging_epoch
    snapshot = partition.snapshot_id
    if replica.unconfirmed:
        _confirm_history(replica, replica.unconfirmed, partition)
    elif diverging.epoch >= 0:
        _truncate(replica, EpochAndOffset(diverging.epoch, diverging.end_offset))
    elif snapshot.epoch >= 0 and snapshot.end_offset >= 0:
        snapshot_id = EpochAndOffset(snapshot.epoch, snapshot.end_offset)
        if snapshot_id not in replica.log.snapshot_sizes:
            follower.fetching_snapshot = FetchingSnapshot(snapshot_id)
            leader = f"leader {follower.leader_id}"
            replica.emit(LogMessage(f"Fetching snapshot {snapshot_id} from Fetch response from {leader}"))
    else:
        # Append first, because the high watermark is capped at the end of our log.
        _append(replica, partition.records or b"")
        _advance_high_watermark(replica, partition.high_watermark)


def _confirm_history(
    replica: Replica, batch: CommittedBatch, partition: fetch_response.PartitionData
) -> None:
    """Check that the leader returned the committed batch that we asked for. Raises LostMetadata."""
    batches = _complete_batches(replica, bytes(partition.records or b""), limit=1)
    if batch.is_confirmed_by(batches, partition.snapshot_id.end_offset):
        replica.unconfirmed = None
        replica.connections.abandon_requests()  # a late response wouldn't follow on from our log end
    elif batches or not partition.records:  # a corrupt batch is simply fetched again
        raise LostMetadata(batch)


def _truncate(replica: Replica, diverging: EpochAndOffset) -> None:
    """Truncate to the diverging epoch's end in our log or the leader's, whichever is lower (KIP-101)."""
    # No record has epoch 0, so a diverging epoch of 0 means that the logs have no epoch in common.
    own = replica.log.end_of_epoch(diverging.epoch) if diverging.epoch else replica.log.end
    agree = own.epoch == diverging.epoch or not diverging.epoch
    offset = min(own.offset, diverging.offset) if agree else own.offset

    if offset < (replica.high_watermark or 0):
        raise DivergedHistory(
            f"The leader requested truncation to offset {offset}, which is below the current high watermark "
            f"{replica.high_watermark}"
        )

    truncate_log(replica, offset)
    replica.emit(TruncateTo(offset))
    leader = f"leader {replica.state.leader_id}"
    replica.emit(LogMessage(f"Truncated to offset {offset} from Fetch response from {leader}"))


def _append(replica: Replica, records: bytes | bytearray | memoryview) -> None:
    """Append the complete batches up to the first gap. The rest will be fetched again."""
    for batch in _complete_batches(replica, bytes(records)):
        if batch.base_offset != replica.log.end_offset or not _has_valid_epoch(replica, batch):
            reason = f"batch at {batch.base_offset} of epoch {batch.epoch} does not follow {replica.log.end}"
            replica.emit(BatchesRejected(reason))
            return

        replica.log.append(batch.epoch, batch.base_offset, batch.end_offset)
        replica.emit(Append(batch.epoch, batch.base_offset, batch.end_offset, bytes(batch.data)))
        if batch.is_control:
            apply_control_records(replica.voters, batch)
            # The batch may have changed kraft.version, which determines the format of `quorum-state`.
            replica.persist()


def _complete_batches(replica: Replica, data: bytes, limit: int | None = None) -> list[BatchView]:
    batches: list[BatchView] = []
    try:
        batches.extend(islice(read_batches(data), limit))
    except InvalidBatch as damage:
        replica.emit(BatchesRejected(str(damage)))
    return batches


def _has_valid_epoch(replica: Replica, batch: BatchView) -> bool:
    return replica.log.last_epoch <= batch.epoch <= replica.state.epoch


def _advance_high_watermark(replica: Replica, leader_high_watermark: int) -> None:
    if 0 <= leader_high_watermark <= replica.log.end_offset:
        empty_voter.mark_caught_up(replica)
    if leader_high_watermark >= 0 and replica.advance_high_watermark(
        min(leader_high_watermark, replica.log.end_offset)
    ):
        assert replica.high_watermark is not None, "it was just raised"
        replica.emit(HighWatermarkAdvanced(replica.high_watermark))


def _only_partition(response: fetch_response.FetchResponse) -> fetch_response.PartitionData | None:
    if len(response.responses) != 1 or response.responses[0].topic_id != METADATA_TOPIC_ID:
        return None
    partitions = response.responses[0].partitions
    return partitions[0] if len(partitions) == 1 and partitions[0].partition_index == PARTITION else None
