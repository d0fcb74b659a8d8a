"""ListOffsets (key 2): find offsets by timestamp, or by a special value such as earliest or latest.

Any replica, not just the leader, will answer a request whose replica id is -2.

Versions: 1 to 11. Version 2 adds isolation levels, v4 leader epochs, v7 a lookup for the record with the
largest timestamp (KIP-734), v8 and v9 special timestamps for tiered storage (KIP-405, KIP-1005), v10 a
timeout, and v11 a lookup for the earliest record that hasn't been uploaded yet (KIP-1023).

Errors, per partition: UNKNOWN_TOPIC_OR_PARTITION, FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH; INVALID_REQUEST
if the partition is listed twice; UNSUPPORTED_VERSION if a special timestamp is newer than the request's
version; OFFSET_NOT_AVAILABLE until a new leader knows the high watermark; CORRUPT_MESSAGE if the log is
corrupt; REQUEST_TIMED_OUT if tiered storage is too slow.

Permission: DESCRIBE on the topic. A follower can also ask for the producers, in a field of Ottla's own, and
then needs CLUSTER_ACTION on the cluster instead.
"""

import logging
from collections import Counter
from typing import NamedTuple

from ottla.protocol.authorization import CLUSTER, Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Offset
from ottla.protocol.records.work import WithJobs, WorkBudget
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from ottla.protocol.wire.messages.list_offsets_response import (
    ListOffsetsPartitionResponse,
    ListOffsetsResponse,
    ListOffsetsTopicResponse,
)
from ottla.server.core.log.offset_lookup import FoundOffset, LogGone
from ottla.server.core.log.readable_log import UNREADABLE
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.data.offloading import respond_after_jobs
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.partitions.partition import Partition

_log = logging.getLogger("kafka.server.ReplicaManager")
_READ_COMMITTED = 1
LATEST, EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING_UPLOAD = range(-1, -7, -1)
_SINCE_VERSION = {MAX_TIMESTAMP: 7, EARLIEST_LOCAL: 8, LATEST_TIERED: 9, EARLIEST_PENDING_UPLOAD: 11}
_EPOCHS_FROM = 4
_NOT_AVAILABLE_FROM = 5
_CONSUMER = -1
_DEBUGGING_CONSUMER = -2
_NOT_FOUND = FoundOffset(-1, -1, -1)


class _TimedOut(Exception):
    pass


class _Limits(NamedTuple):
    """The work budget and deadline shared by all the lookups in one request."""

    allowance: WorkBudget
    deadline_ms: int
    """The monotonic time at which lookups stop waiting for tiered storage."""


def list_offsets(
    request: ListOffsetsRequest, context: RequestContext
) -> ListOffsetsResponse | Deferred[ListOffsetsResponse]:
    return respond_after_jobs(_topics(request, context), context)


def _topics(request: ListOffsetsRequest, context: RequestContext) -> WithJobs[ListOffsetsResponse]:
    named = Counter(
        (topic.name, partition.partition_index) for topic in request.topics for partition in topic.partitions
    )
    response = ListOffsetsResponse(topics=[])
    default_ms = context.configs.values.number("remote.list.offsets.request.timeout.ms")
    timeout_ms = request.timeout_ms if request.timeout_ms > 0 else default_ms
    limits = _Limits(WorkBudget(), context.clock.mono_ms() + timeout_ms)

    for topic in request.topics:
        results = yield from _partitions(topic, named, context, request, limits)
        response.topics.append(ListOffsetsTopicResponse(name=topic.name, partitions=results))
    return response


def _partitions(
    topic: ListOffsetsTopic,
    named: Counter[tuple[str, int]],
    context: RequestContext,
    request: ListOffsetsRequest,
    limits: _Limits,
) -> WithJobs[list[ListOffsetsPartitionResponse]]:
    """Return the results for one topic. `named` counts how often each partition was requested."""
    if denial := _denial(topic.name, request, context):
        return [_error_result(partition, denial) for partition in topic.partitions]

    results = []
    for requested in {partition.partition_index: partition for partition in topic.partitions}.values():
        if named[topic.name, requested.partition_index] > 1:
            results.append(_error_result(requested, ErrorCode.INVALID_REQUEST))
        else:
            results.append((yield from _find_offset(topic.name, requested, context, request, limits)))
    return results


def _denial(topic: str, request: ListOffsetsRequest, context: RequestContext) -> ErrorCode | None:
    if request.include_producers:
        is_broker = context.authorize(Operation.CLUSTER_ACTION, CLUSTER)
        return None if is_broker else ErrorCode.CLUSTER_AUTHORIZATION_FAILED
    return (
        None if context.authorize_topic(Operation.DESCRIBE, topic) else ErrorCode.TOPIC_AUTHORIZATION_FAILED
    )


def _find_offset(
    topic: str,
    requested: ListOffsetsPartition,
    context: RequestContext,
    request: ListOffsetsRequest,
    limits: _Limits,
) -> WithJobs[ListOffsetsPartitionResponse]:
    first_version = _SINCE_VERSION.get(requested.timestamp, 0)
    if requested.timestamp < EARLIEST_PENDING_UPLOAD or context.version < first_version:
        return _error_result(requested, ErrorCode.UNSUPPORTED_VERSION)

    partition, error = context.broker.partitions.find_in_epoch(
        topic,
        requested.partition_index,
        requested.current_leader_epoch,
        may_follow=request.replica_id == _DEBUGGING_CONSUMER,
    )
    if partition is None:
        return _error_result(requested, error)

    was_leader = partition.leader is not None
    try:
        steps = _look_up(
            partition, requested.timestamp, _last_fetchable(partition, request), limits.allowance
        )
        is_tiered = partition.log.config.remote_storage_enable
        found = yield from (_run_until(limits.deadline_ms, context.clock, steps) if is_tiered else steps)
    except _TimedOut:
        return _error_result(requested, ErrorCode.REQUEST_TIMED_OUT)
    except LogGone:
        return _error_result(requested, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    except OSError as failure:
        partition.disk_failed("fetching offset by timestamp for", failure)
        return _error_result(requested, ErrorCode.KAFKA_STORAGE_ERROR)
    except UNREADABLE as corruption:
        _log.error(
            "Error while responding to offset request for %s: %s", partition.topic_partition, corruption
        )
        return _error_result(requested, ErrorCode.CORRUPT_MESSAGE)

    if was_leader and partition.leader is None:  # leadership was lost during a long lookup
        return _error_result(requested, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    if (requested.timestamp == LATEST or found.offset < 0) and _end_is_unknown(partition, request):
        knows_error = context.version >= _NOT_AVAILABLE_FROM
        return _error_result(
            requested, ErrorCode.OFFSET_NOT_AVAILABLE if knows_error else ErrorCode.LEADER_NOT_AVAILABLE
        )

    return ListOffsetsPartitionResponse(
        partition_index=requested.partition_index,
        timestamp=found.timestamp,
        offset=found.offset,
        leader_epoch=found.leader_epoch if context.version >= _EPOCHS_FROM else -1,
        has_unreadable_history=request.include_history_check and _has_unreadable_history(partition, context),
        producers=partition.log.producer_snapshot() if request.include_producers else b"",
    )


def _has_unreadable_history(partition: Partition, context: RequestContext) -> bool:
    tiering = context.broker.tiering
    tiered = tiering.partitions.get(partition) if tiering else None
    return tiered is not None and tiered.has_unreadable_history


def _run_until(deadline_ms: int, clock: Clock, steps: WithJobs[FoundOffset]) -> WithJobs[FoundOffset]:
    """Run a lookup that may wait for the object store, raising _TimedOut once the deadline passes."""
    while True:
        try:
            job = next(steps)
        except StopIteration as end:
            found: FoundOffset = end.value
            return found
        if clock.mono_ms() >= deadline_ms:
            raise _TimedOut
        yield job


def _end_is_unknown(partition: Partition, request: ListOffsetsRequest) -> bool:
    """Return whether a consumer may have seen a higher end offset from the previous leader."""
    leader = partition.leader
    return request.replica_id == _CONSUMER and leader is not None and not leader.has_reached_epoch_start


def _last_fetchable(partition: Partition, request: ListOffsetsRequest) -> Offset:
    """Return the end offset visible to this client. Replicas can also read uncommitted records."""
    if request.replica_id != _CONSUMER:
        return partition.log.log_end_offset
    read_committed = request.isolation_level == _READ_COMMITTED
    return partition.last_stable_offset if read_committed else partition.high_watermark


def _look_up(
    partition: Partition, timestamp: int, end: Offset, allowance: WorkBudget
) -> WithJobs[FoundOffset]:
    log = partition.log
    match timestamp:
        case -1:
            return log.latest_offset()._replace(offset=end)
        case -2:
            return log.earliest_offset()
        case -4:
            return log.with_epoch(log.local_start_offset)
        case -3:
            found = yield from log.offset_of_max_timestamp(allowance)
        case -5 | -6:
            last = yield from log.read_when_cached(lambda: log.readable.last_copied_offset())  # noqa: PLW0108
            if timestamp == EARLIEST_PENDING_UPLOAD and log.config.remote_storage_enable:
                return log.with_epoch(max(last + 1, log.local_start_offset))
            return log.with_epoch(last) if last >= 0 else _NOT_FOUND
        case _:
            found = yield from log.offset_for_timestamp(timestamp, allowance)
    return found if found is not None and found.offset < end else _NOT_FOUND


def _error_result(requested: ListOffsetsPartition, error: ErrorCode) -> ListOffsetsPartitionResponse:
    return ListOffsetsPartitionResponse(
        partition_index=requested.partition_index, error_code=error, timestamp=-1, offset=-1
    )
