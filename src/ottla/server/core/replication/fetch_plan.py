"""Decides how a replica responds to a fetch for one partition (`Partition.fetchRecords`).

Call `rejected_read_result` first, and then `read_end` if the read is allowed. Between the two calls, the
leader may record a follower's progress, which can advance the high watermark.
"""

from typing import Final, NamedTuple

from ottla.protocol.errors import NO_ERROR, ErrorCode
from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.server.core.log.readable_log import ReadableLog
from ottla.server.core.replication.config import RACK_AWARE, ReplicationConfig
from ottla.server.core.replication.fetch_sessions import FetchResult, RequestedPartition
from ottla.server.core.replication.follower import FollowerReplica
from ottla.server.core.replication.leader import LeaderReplica
from ottla.server.core.replication.throttle import Throttle

NO_EPOCH: Final = -1
_LASTING_ERRORS: Final = (
    ErrorCode.UNKNOWN_TOPIC_ID,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode.TOPIC_AUTHORIZATION_FAILED,
)


class FetchingFollower(NamedTuple):
    """The broker that sent a fetch, identified by its id and broker epoch.

    `epoch` is -1 if the request does not include it.
    """

    broker: int
    epoch: int


class FetchParams(NamedTuple):
    """The parameters that apply to every partition in a fetch request. Sizes are in bytes."""

    min_bytes: int
    max_bytes: int
    max_wait_ms: int
    read_committed: bool
    follower: FetchingFollower | None = None
    """The follower that sent the fetch, or None for a consumer."""
    rack: str | None = None
    """The consumer's rack, or None if it can't read from followers (KIP-392)."""
    uses_topic_ids: bool = False


def epoch_error(named: int, current: int) -> ErrorCode:
    """Compare a request's leader epoch with the current epoch, and return any error (KIP-320).

    `named` is -1 if the request has no leader epoch.
    """
    if named in (NO_EPOCH, current):
        return NO_ERROR
    return ErrorCode.FENCED_LEADER_EPOCH if named < current else ErrorCode.UNKNOWN_LEADER_EPOCH


def rejected_read_result(
    replica: LeaderReplica | FollowerReplica,
    log: ReadableLog,
    requested: RequestedPartition,
    params: FetchParams,
    config: ReplicationConfig,
) -> FetchResult | None:
    """Return the result to send instead of records, or None if the read may go ahead."""
    error = epoch_error(requested.current_leader_epoch, replica.epoch)
    if not error and isinstance(replica, LeaderReplica):
        if params.follower is not None:
            error = replica.follower_error(*params.follower, requested.current_leader_epoch)
        elif params.rack and config.replica_selector_class == RACK_AWARE:
            preferred = replica.preferred_read_replica(params.rack, requested.fetch_offset)
            if preferred is not None:
                return FetchResult(requested, preferred_replica=preferred)
    if error:
        return FetchResult(requested, error)

    refusal = None if requested.last_fetched_epoch < 0 else _divergence(log, requested)
    if refusal is None and params.follower is not None and _is_remote(log, requested.fetch_offset):
        return FetchResult(
            requested,
            ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE,
            high_watermark=replica.high_watermark,
            log_start_offset=log.log_start_offset,
        )
    return refusal


def _is_remote(log: ReadableLog, offset: int) -> bool:
    return (
        offset < log.segments.active.base_offset and log.log_start_offset <= offset < log.local_start_offset
    )


def _divergence(log: ReadableLog, requested: RequestedPartition) -> FetchResult | None:
    """Compare the reader's last epoch with the log (KIP-595)."""
    epoch, end = log.end_offset_for_epoch(LeaderEpoch(requested.last_fetched_epoch))
    if end < 0:
        return FetchResult(requested, ErrorCode.OFFSET_OUT_OF_RANGE)
    if epoch < requested.last_fetched_epoch or end < requested.fetch_offset:
        return FetchResult(requested, diverging=(epoch, end))
    return None


def read_end(
    replica: LeaderReplica | FollowerReplica,
    log: ReadableLog,
    params: FetchParams,
    throttle: Throttle | None,
    now_ms: int,
) -> Offset | None:
    """Return the offset up to which the reader may read, or None if a throttled follower must wait.

    `throttle` is None if the partition is not throttled.
    """
    if params.follower is None:
        high_watermark = replica.high_watermark
        return log.last_stable_offset(high_watermark) if params.read_committed else high_watermark

    assert isinstance(replica, LeaderReplica), "followers copy only from the leader"
    if throttle is not None and params.follower.broker not in replica.isr and throttle.is_exceeded(now_ms):
        return None
    return log.log_end_offset


def awaited_results(results: list[FetchResult], params: FetchParams) -> list[FetchResult]:
    """Select the partition results that determine whether to respond now or wait for records.

    An error normally triggers an immediate response. For consumers, errors about unknown and unauthorized
    topics are ignored, because the consumer would otherwise retry in a busy loop. Followers back off on their
    own.
    """
    if params.follower is None:
        for result in results:
            if result.error:
                return [result for result in results if result.error not in _LASTING_ERRORS]
    return results


def awaits_isr_change(replica: LeaderReplica | FollowerReplica, params: FetchParams) -> bool:
    """Return whether the reader is a follower that could join the ISR by fetching an idle log again."""
    follower = params.follower
    return follower is not None and not (
        isinstance(replica, LeaderReplica) and replica.has_stable_isr_member(follower.broker)
    )
