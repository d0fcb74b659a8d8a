"""The leader's side of Fetch (1) for the metadata topic, versions 13-18 (KIP-595, 630, 853, 1166).

A fetch at a given offset acknowledges that all earlier records are synced, and the high watermark is computed
solely from these offsets. If there are no new records, the fetch is parked until records arrive or the fetch
times out.
"""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.uuid import METADATA_TOPIC_ID, Uuid
from ottla.protocol.wire.messages import fetch_request, fetch_response
from ottla.server.core.raft import empty_voter
from ottla.server.core.raft.effects import LogMessage, Respond, RespondFromLog
from ottla.server.core.raft.events import RequestReceived
from ottla.server.core.raft.leader_log import commit_as_leader
from ottla.server.core.raft.log_view import Diverges, Matches, NeedsSnapshot, compare_position
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.replica import ParkedFetch, Replica
from ottla.server.core.raft.roles.leader import Leader, ReplicaProgress
from ottla.server.core.raft.rpcs.envelope import (
    PARTITION,
    has_valid_cluster_id,
    leader_id_or_none,
    leader_nodes,
    validate_leader_only_request,
)
from ottla.server.core.raft.voters import ReplicaKey

_NO_HIGH_WATERMARK = -1
_ENDPOINTS_FROM_VERSION = 17


def handle_request(replica: Replica, event: RequestReceived) -> None:
    request = event.request
    assert isinstance(request, fetch_request.FetchRequest), "messages are dispatched by type"

    if not has_valid_cluster_id(replica, request.cluster_id):
        _send_top_level_error(replica, event, ErrorCode.INCONSISTENT_CLUSTER_ID)
        return
    partition = _only_partition(request)
    if partition is None:
        _send_top_level_error(replica, event, ErrorCode.INVALID_REQUEST)
        return

    fetch = ParkedFetch(
        ticket=event.ticket,
        listener=event.listener,
        version=event.version,
        request=request,
        offset=partition.fetch_offset,
        high_watermark=_high_watermark(replica.state),
        deadline_ms=replica.now.mono_ms + request.max_wait_ms,
    )
    if _is_invalid(request, partition):
        _send_error(replica, fetch, ErrorCode.INVALID_REQUEST)
        return

    # Voters fetch from each other while they search for a leader, so a new cluster learns that all its logs
    # are empty before the first election timeout.
    log_end = EpochAndOffset(partition.last_fetched_epoch, partition.fetch_offset)
    empty_voter.record_log_end(replica, _replica_id(request), log_end)

    _serve(replica, fetch, partition, may_park=request.max_wait_ms > 0)


def serve_parked(replica: Replica) -> None:
    """Complete the parked fetches that have new records or have timed out.

    If this replica is no longer the leader, all parked fetches are completed.
    """
    # Completing one fetch may advance the high watermark, which in turn completes others.
    while any(_is_due(replica, fetch) for fetch in replica.parked):
        parked = replica.parked
        replica.parked = []
        for fetch in parked:
            if _is_due(replica, fetch):
                _complete_parked(replica, fetch)
            else:
                replica.parked.append(fetch)


def _is_due(replica: Replica, fetch: ParkedFetch) -> bool:
    return (
        not _can_serve(replica) or _has_new_data(replica, fetch) or fetch.deadline_ms <= replica.now.mono_ms
    )


def _can_serve(replica: Replica) -> bool:
    return isinstance(replica.state, Leader) and replica.shutdown is None


def _has_new_data(replica: Replica, fetch: ParkedFetch) -> bool:
    return replica.log.end_offset > fetch.offset or _high_watermark(replica.state) > fetch.high_watermark


def _complete_parked(replica: Replica, fetch: ParkedFetch) -> None:
    partition = _only_partition(fetch.request)
    assert partition is not None, "it was checked before it was parked"
    if not _can_serve(replica):
        _send_error(replica, fetch, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    elif _has_new_data(replica, fetch):
        _serve(replica, fetch, partition, may_park=False)
    else:
        # The fetch timed out. The follower's progress was already recorded when the request arrived.
        replica.emit(Respond(fetch.ticket, _response(replica, fetch)))


def _serve(
    replica: Replica, fetch: ParkedFetch, partition: fetch_request.FetchPartition, *, may_park: bool
) -> None:
    refused = validate_leader_only_request(replica, partition.current_leader_epoch)
    leader = replica.state
    if refused is not None or not isinstance(leader, Leader):
        _send_error(replica, fetch, refused or ErrorCode.NOT_LEADER_OR_FOLLOWER)
        return

    fetching = ReplicaKey(_replica_id(fetch.request), Uuid(partition.replica_directory_id))
    if fetching.node_id == replica.node_id:
        _send_error(replica, fetch, ErrorCode.UNKNOWN_SERVER_ERROR)
        return

    position = compare_position(replica.log, partition.fetch_offset, partition.last_fetched_epoch)
    if isinstance(position, Matches):
        _record_progress(replica, leader, fetching, partition.fetch_offset)
        if partition.fetch_offset < replica.log.end_offset:
            _respond_with_records(replica, fetch, partition)
            return
        if may_park and partition.high_watermark >= _high_watermark(leader):
            replica.parked.append(fetch._replace(high_watermark=_high_watermark(leader)))
            return
    replica.emit(Respond(fetch.ticket, _response(replica, fetch, position=position)))


def _record_progress(replica: Replica, leader: Leader, fetching: ReplicaKey, offset: int) -> None:
    if fetching.node_id < 0:
        # The request came from a consumer or a tool, not a replica.
        return

    progress = leader.progress_of(fetching)
    if offset < (progress.end_offset or 0):
        replica.emit(
            LogMessage(
                _data_loss_message(progress, offset, is_voter=leader.is_voter(fetching)), is_error=True
            )
        )

    progress.fetched(offset, replica.log.end_offset, replica.now)
    leader.update_check_quorum(fetching, replica.now.mono_ms)
    if leader.is_voter(fetching):
        commit_as_leader(replica, leader)


def _data_loss_message(progress: ReplicaProgress, offset: int, *, is_voter: bool) -> str:
    """Return the log message for a replica that has lost records during this epoch."""
    fell = f"{progress.key}: {progress.end_offset} -> {offset}"
    text = f"Detected non-monotonic update of fetch offset from nodeId {fell}"
    if not is_voter:
        return text
    return (
        f"{text}. Unless an older request arrived late, this controller lost its disk or was started on an "
        "old copy of it. It will now copy the log again. Records lost by a majority of the controllers "
        "can't be restored"
    )


def _respond_with_records(
    replica: Replica, fetch: ParkedFetch, partition: fetch_request.FetchPartition
) -> None:
    replica.emit(
        RespondFromLog(
            fetch.ticket,
            _response(replica, fetch),
            partition.fetch_offset,
            replica.log.end_offset,
            fetch.request.max_bytes,
        )
    )


def _response(
    replica: Replica,
    fetch: ParkedFetch,
    error: ErrorCode = ErrorCode.NONE,
    position: Matches | Diverges | NeedsSnapshot | None = None,
) -> fetch_response.FetchResponse:
    result = fetch_response.PartitionData(
        partition_index=PARTITION,
        error_code=error,
        high_watermark=_high_watermark(replica.state) if error is ErrorCode.NONE else _NO_HIGH_WATERMARK,
        log_start_offset=replica.log.start_offset,
        current_leader=fetch_response.LeaderIdAndEpoch(
            leader_id=leader_id_or_none(replica), leader_epoch=replica.state.epoch
        ),
    )
    if isinstance(position, Diverges):
        result.diverging_epoch = fetch_response.EpochEndOffset(
            epoch=position.end.epoch, end_offset=position.end.offset
        )
    elif isinstance(position, NeedsSnapshot):
        result.snapshot_id = fetch_response.SnapshotId(
            end_offset=position.snapshot.offset, epoch=position.snapshot.epoch
        )

    topic = fetch_response.FetchableTopicResponse(
        topic=METADATA_TOPIC, topic_id=METADATA_TOPIC_ID, partitions=[result]
    )
    is_supported = fetch.version >= _ENDPOINTS_FROM_VERSION
    return fetch_response.FetchResponse(
        responses=[topic],
        node_endpoints=leader_nodes(
            replica, fetch.listener, fetch_response.NodeEndpoint, is_supported=is_supported
        ),
    )


def _send_error(replica: Replica, fetch: ParkedFetch, error: ErrorCode) -> None:
    replica.emit(Respond(fetch.ticket, _response(replica, fetch, error)))


def _send_top_level_error(replica: Replica, event: RequestReceived, error: ErrorCode) -> None:
    replica.emit(Respond(event.ticket, fetch_response.FetchResponse(error_code=error)))


def _high_watermark(state: object) -> int:
    """Return the high watermark, or -1 until a record from this epoch is committed.

    A value carried over from an earlier epoch could be too low.
    """
    known = state.high_watermark if isinstance(state, Leader) else None
    return known if known is not None else _NO_HIGH_WATERMARK


def _only_partition(request: fetch_request.FetchRequest) -> fetch_request.FetchPartition | None:
    if len(request.topics) != 1 or request.topics[0].topic_id != METADATA_TOPIC_ID:
        return None
    partitions = request.topics[0].partitions
    return partitions[0] if len(partitions) == 1 and partitions[0].partition == PARTITION else None


def _is_invalid(request: fetch_request.FetchRequest, partition: fetch_request.FetchPartition) -> bool:
    if request.max_wait_ms < 0 or partition.fetch_offset < 0:
        return True
    return not 0 <= partition.last_fetched_epoch <= partition.current_leader_epoch


def _replica_id(request: fetch_request.FetchRequest) -> int:
    return request.replica_id if request.replica_id != -1 else request.replica_state.replica_id
