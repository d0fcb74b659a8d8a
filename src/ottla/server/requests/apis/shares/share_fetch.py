"""ShareFetch (key 78): fetch records for a share group, and acknowledge earlier ones (KIP-932).

Versions: v2 can enforce a strict limit on the number of records (KIP-1206), and can renew acquisition locks
(KIP-1222).

Errors: INVALID_REQUEST, SHARE_SESSION_NOT_FOUND, INVALID_SHARE_SESSION_EPOCH, SHARE_SESSION_LIMIT_REACHED,
UNSUPPORTED_VERSION (without `share.version` 1). Per partition: NOT_LEADER_OR_FOLLOWER, UNKNOWN_TOPIC_ID,
UNKNOWN_TOPIC_OR_PARTITION, COORDINATOR_NOT_AVAILABLE (if the group's state can't be read), or any
ShareAcknowledge error.

Permissions: READ on the group and the topics.
"""

from collections.abc import Callable
from functools import partial
from typing import Final

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.share_fetch_request import ShareFetchRequest
from ottla.protocol.wire.messages.share_fetch_response import (
    AcquiredRecords,
    NodeEndpoint,
    PartitionData,
    ShareFetchableTopicResponse,
    ShareFetchResponse,
)
from ottla.server.core.shares.partition_key import SharePartitionKey
from ottla.server.core.shares.sessions import FINAL_EPOCH, INITIAL_EPOCH, ShareSession
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.data.share_requests import (
    Results,
    acknowledge,
    add_leaders,
    check_member,
    partition_error,
)
from ottla.server.runtime.shares.found_records import FoundRecords
from ottla.server.runtime.shares.share_fetching import PendingShareFetch, ShareFetched, ShareFetchParams
from ottla.server.runtime.shares.share_partition_leader import PartitionFailure, SharePartitionLeader

_STRICT_MODE: Final = 1
"""The wire value for `share.acquire.mode=record_limit`."""
_USELESS_MAX: Final = 500
"""A session is closed if it has more unknown or unauthorized partitions than this."""


def share_fetch(request: ShareFetchRequest, context: RequestContext) -> Deferred[ShareFetchResponse]:
    group_id, member_id = check_member(request, context)
    if request.is_renew_ack:
        _check_renewal(request)

    try:
        session = _session(request, group_id, member_id, context)
    except ApiError as error:
        if error.code is ErrorCode.SHARE_SESSION_LIMIT_REACHED:
            return _refuse_later(request.max_wait_ms, error, context)
        raise

    epoch = request.share_session_epoch
    partitions = context.broker.share_partitions()
    has_acknowledgements = _has_acknowledgements(request)
    acknowledged = (
        acknowledge(request, group_id, member_id, context) if has_acknowledgements else settled_deferred({})
    )
    is_reading = epoch != FINAL_EPOCH and not request.is_renew_ack
    fetched = _fetch(request, member_id, session, context) if is_reading else settled_deferred([])

    def respond(results: Results, fetch_results: list[ShareFetched]) -> ShareFetchResponse:
        if epoch == FINAL_EPOCH:
            partitions.leave(session)

        response = _response(results, fetch_results, is_complete=epoch == INITIAL_EPOCH)
        response.node_endpoints = add_leaders(response.responses, context, NodeEndpoint)
        settings = partitions.settings(group_id).delivery
        response.acquisition_lock_timeout_ms = settings.record_lock_duration_ms
        response.throttle_time_ms = _throttle_ms(fetch_results, context)
        return response

    return acknowledged.and_then(lambda results: fetched.then(partial(respond, results)))


def _check_renewal(request: ShareFetchRequest) -> None:
    """Check that a request to renew acquisition locks doesn't also ask for records."""
    violations = [
        f"{name} must be set to 0, "
        for name, value in (
            ("maxBytes", request.max_bytes),
            ("minBytes", request.min_bytes),
            ("maxRecords", request.max_records),
            ("maxWaitMs", request.max_wait_ms),
        )
        if value
    ]
    if violations:
        raise ApiError(ErrorCode.INVALID_REQUEST, f"{''.join(violations)}if isRenewAck is true.")


def _has_acknowledgements(request: ShareFetchRequest) -> bool:
    return any(data.acknowledgement_batches for topic in request.topics for data in topic.partitions)


def _session(
    request: ShareFetchRequest, group_id: str, member_id: str, context: RequestContext
) -> ShareSession:
    """Return the session that the request opens or continues. Raises ApiError."""
    partitions = context.broker.share_partitions()
    named = [
        SharePartitionKey(group_id, topic.topic_id, data.partition_index)
        for topic in request.topics
        for data in topic.partitions
    ]

    if request.share_session_epoch == INITIAL_EPOCH:
        if _has_acknowledgements(request):
            raise ApiError(ErrorCode.INVALID_REQUEST)
        session = partitions.sessions.open(group_id, member_id, named)
        session.connection = context.connection
        context.connection.on_disconnect(partitions.disconnect)
        return session

    session = partitions.sessions.find(group_id, member_id, request.share_session_epoch)
    if request.share_session_epoch != FINAL_EPOCH:
        session.partitions.update(dict.fromkeys(named))
        for topic in request.forgotten_topics_data:
            for index in topic.partitions:
                session.partitions.pop(SharePartitionKey(group_id, topic.topic_id, index), None)
    return session


def _refuse_later(delay_ms: int, error: ApiError, context: RequestContext) -> Deferred[ShareFetchResponse]:
    """Reject the request only after `delay_ms`, because the client retries without backing off."""
    response: Deferred[ShareFetchResponse] = Deferred()
    refusal = ShareFetchResponse(error_code=error.code, error_message=str(error))
    context.on_close(context.deadlines.after(delay_ms, partial(response.settle, refusal)).cancel)
    return response


def _fetch(
    request: ShareFetchRequest, member_id: str, session: ShareSession, context: RequestContext
) -> Deferred[list[ShareFetched]]:
    """Fetch from all the session's partitions, rotating their order with each request."""
    keys = list(session.partitions)
    start = request.share_session_epoch % len(keys) if keys else 0
    leaders: list[SharePartitionLeader] = []
    refused: list[ShareFetched] = []
    errors = {key: partition_error(key, context) for key in keys[start:] + keys[:start]}
    if sum(map(bool, errors.values())) > _USELESS_MAX:
        context.broker.share_partitions().leave(session)
        return settled_deferred(
            [ShareFetched(key, PartitionFailure(error)) for key, error in errors.items() if error]
        )

    for key, error in errors.items():
        opened = error or context.broker.share_partitions().open(key)
        if isinstance(opened, SharePartitionLeader):
            leaders.append(opened)
        else:
            refused.append(ShareFetched(key, PartitionFailure(opened)))

    max_bytes = min(request.max_bytes, context.broker.settings.fetch_max_bytes)
    quotas = context.quotas
    max_bytes = min(max_bytes, context.response_memory.fetch_bytes_max)
    if quotas is not None:
        max_bytes = min(max_bytes, context.throttler.fetch_bytes_max(quotas))
    params = ShareFetchParams(
        member_id=member_id,
        max_wait_ms=0 if refused else request.max_wait_ms,
        min_bytes=min(request.min_bytes, max_bytes),
        max_bytes=max_bytes,
        max_records=request.max_records,
        batch_size=request.batch_size,
        is_strict=request.share_acquire_mode == _STRICT_MODE,
    )

    pending = PendingShareFetch(leaders, params, context.deadlines, _permission_check(context))
    context.on_close(pending.cancel)
    return pending.begin(context.now.mono_ms).then(lambda fetched: refused + fetched)


def _permission_check(context: RequestContext) -> Callable[[SharePartitionKey], ErrorCode]:
    """Return a function that repeats the request's permission checks for a partition.

    The checks only run again if the ACLs changed while the request was waiting.
    """
    authorizer = context.authorizer
    checked_version = 0 if authorizer is None else authorizer.version

    def check(key: SharePartitionKey) -> ErrorCode:
        if authorizer is None or authorizer.version == checked_version:
            return ErrorCode.NONE
        if not context.authorize_group(Operation.READ, key.group_id):
            # Clients can't handle a group error on a partition, so return a topic error. Their next request
            # will receive the exact error.
            return ErrorCode.TOPIC_AUTHORIZATION_FAILED
        return partition_error(key, context)

    return check


def _throttle_ms(fetched: list[ShareFetched], context: RequestContext) -> int:
    """Charge the records to the client's quota, and return how long the client must then wait."""
    quotas = context.quotas
    if quotas is None:
        return 0
    size = sum(result.found.size for result in fetched if result.found is not None)
    return context.throttler.charge_sent_records(quotas, size, context.clock.mono_ms())


def _response(results: Results, fetched: list[ShareFetched], *, is_complete: bool) -> ShareFetchResponse:
    """Build the response. Unless `is_complete`, omit partitions that have nothing to report."""
    topics: dict[bytes, dict[int, PartitionData]] = {}
    for key, failure, found in fetched:
        if failure is not None or found is not None or is_complete:
            topics.setdefault(key.topic_id, {})[key.partition] = _partition(key, failure, found)

    for key, failure in results.items():
        topic_partitions = topics.setdefault(key.topic_id, {})
        data = topic_partitions.setdefault(
            key.partition, PartitionData(partition_index=key.partition, records=b"")
        )
        if failure is not None:
            data.acknowledge_error_code, data.acknowledge_error_message = failure

    return ShareFetchResponse(
        responses=[
            ShareFetchableTopicResponse(topic_id=topic_id, partitions=list(partitions.values()))
            for topic_id, partitions in topics.items()
        ]
    )


def _partition(
    key: SharePartitionKey, failure: PartitionFailure | None, found: FoundRecords | None
) -> PartitionData:
    data = PartitionData(partition_index=key.partition, records=b"")
    if failure is not None:
        data.error_code, data.error_message = failure
    if found is not None:
        data.records = found.data
        data.acquired_records = [
            AcquiredRecords(
                first_offset=batch.first, last_offset=batch.last, delivery_count=batch.delivery_count
            )
            for batch in found.acquired
        ]
    return data
