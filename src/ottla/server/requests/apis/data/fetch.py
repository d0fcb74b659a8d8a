"""Fetch (key 1): read records from an offset, for consumers and followers.

Versions: v4 adds isolation levels, v7 sessions (KIP-227), v9 leader epochs (KIP-320), v11 racks (KIP-392),
and v12 the flexible encoding and diverging epochs. Version 13 identifies topics by id, and v15 moves the
replica id (KIP-903). Version 16 adds current leaders (KIP-951), and v18 the follower's high watermark
(KIP-1166).

Errors: FETCH_SESSION_ID_NOT_FOUND, INVALID_FETCH_SESSION_EPOCH, FETCH_SESSION_TOPIC_ID_ERROR. Per partition:
NOT_LEADER_OR_FOLLOWER, OFFSET_OUT_OF_RANGE, FENCED_LEADER_EPOCH, UNKNOWN_TOPIC_OR_PARTITION,
UNKNOWN_TOPIC_ID, UNKNOWN_LEADER_EPOCH (also returned to a broker that isn't a replica).

Permission: consumers need READ on the topic, and followers need CLUSTER_ACTION on the cluster.

Every fetch is decoded and encoded. Skipping that for repeated fetches would need a second path, which only
helps consumers that read one partition without a fetch session.
"""

from collections.abc import Callable, Collection

from ottla.protocol.authorization import CLUSTER, Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.fetch_request import FetchRequest
from ottla.protocol.wire.messages.fetch_response import FetchableTopicResponse, FetchResponse, PartitionData
from ottla.server.core.replication.fetch_plan import FetchParams
from ottla.server.core.replication.fetch_sessions import (
    FINAL_EPOCH,
    INITIAL_EPOCH,
    INVALID_SESSION,
    FetchResult,
    FetchSession,
    Key,
    RequestedPartition,
)
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.data.fetch_params import (
    TOPIC_IDS_FROM,
    fetch_params,
    fetched_partitions,
    forgotten_partitions,
)
from ottla.server.requests.data.fetch_permissions import permission_check
from ottla.server.requests.data.fetch_response_frame import FileBackedResponse, build_fetch_response
from ottla.server.requests.data.implicit_sessions import ImplicitSession
from ottla.server.requests.data.useless_sessions import has_too_many_unreadable
from ottla.server.runtime.partitions.fetching import PendingFetch, count_sent

_Response = FileBackedResponse | FetchResponse


def fetch(request: FetchRequest, context: RequestContext) -> _Response | Deferred[_Response]:
    if context.listener.kind == "controller":
        if not context.authorize(Operation.CLUSTER_ACTION, CLUSTER):
            return _error_response(request, ErrorCode.CLUSTER_AUTHORIZATION_FAILED, context.version)
        return context.controller.handle_request(request, context.version, context.listener.name)

    params = fetch_params(request, context)
    if params.follower is not None and not context.authorize(Operation.CLUSTER_ACTION, CLUSTER):
        # Don't give an unauthorized follower a session, because that could evict other sessions. Its fetch
        # also mustn't count as contact with the broker that it claims to be.
        error = ErrorCode.TOPIC_AUTHORIZATION_FAILED
        denied = [FetchResult(requested, error) for requested in fetched_partitions(request).values()]
        return build_fetch_response(context, INVALID_SESSION, denied)

    if params.follower is None and _needs_implicit_session(request):
        implicit = context.broker.implicit_sessions().begin(request, params, context)
        if implicit is not None:
            return _fetch_changes(implicit, params, context)
    return _fetch_as_requested(request, params, context)


def _needs_implicit_session(request: FetchRequest) -> bool:
    """Return whether this is a sessionless request for several partitions, some of which may be idle."""
    if (request.session_id, request.session_epoch) != (INVALID_SESSION, FINAL_EPOCH):
        return False
    return sum([len(topic.partitions) for topic in request.topics]) > 1


def _fetch_changes(
    session: ImplicitSession, params: FetchParams, context: RequestContext
) -> _Response | Deferred[_Response]:
    """Serve a consumer that didn't ask for a session, reading only the partitions that have changed."""
    return _read(
        session.due_partitions(),
        params,
        context,
        session=session,
        respond=lambda results: _respond_for_all(results, session, context),
    )


def _respond_for_all(
    changed: list[FetchResult], session: ImplicitSession, context: RequestContext
) -> _Response:
    """Respond for every requested partition, because the consumer doesn't know about its session."""
    results = session.complete(changed)
    if throttle_ms := _throttle_ms(changed, context):
        return FetchResponse(throttle_time_ms=throttle_ms)

    count_sent(changed)
    return build_fetch_response(context, INVALID_SESSION, results)


def _fetch_as_requested(
    request: FetchRequest, params: FetchParams, context: RequestContext
) -> _Response | Deferred[_Response]:
    """Serve a request using the session that it opens or continues, if any."""
    session, named = _session(request, context, is_consumer=params.follower is None)
    is_incremental = session is not None and request.session_epoch != INITIAL_EPOCH
    return _read(
        named.values(),
        params,
        context,
        session=session if is_incremental else None,
        respond=lambda results: _respond(results, params, session, context, is_incremental=is_incremental),
    )


def _respond(
    results: list[FetchResult],
    params: FetchParams,
    session: FetchSession | None,
    context: RequestContext,
    *,
    is_incremental: bool,
) -> _Response:
    session_id = INVALID_SESSION if session is None else session.session_id
    throttle_ms = _throttle_ms(results, context) if params.follower is None else 0
    if throttle_ms:
        # The client will ask for the same records again. If the session is new, close it, because it wouldn't
        # know that those records were never sent.
        if session is not None and not is_incremental:
            context.broker.fetch_sessions.close(session_id)
            session_id = INVALID_SESSION
        return FetchResponse(session_id=session_id, throttle_time_ms=throttle_ms)

    if is_incremental:
        results = [result for result in results if result.is_unsent]
    if session is not None:
        session.record_sent(results)
    count_sent(results)
    return build_fetch_response(context, session_id, results)


def _read(
    partitions: Collection[RequestedPartition],
    params: FetchParams,
    context: RequestContext,
    *,
    session: FetchSession | None,
    respond: Callable[[list[FetchResult]], _Response],
) -> _Response | Deferred[_Response]:
    """Read `partitions` or the session's due partitions, and respond once there are enough records."""
    may_read = None
    if context.authorizer is not None:
        may_read = permission_check(context.authorizer, partitions, params.follower, context)

    fetch = PendingFetch(
        context.broker.partitions,
        context.deadlines,
        partitions,
        params,
        session,
        may_read=may_read,
        memory=context.response_memory,
    )

    results = fetch.begin(context.now)
    if isinstance(results, Deferred):
        context.on_close(fetch.cancel)
        return results.then(respond)
    return respond(results)


def _throttle_ms(results: list[FetchResult], context: RequestContext) -> int:
    """Return how long the client must wait for these records, or 0 if it is within its quota."""
    quotas = context.quotas
    if quotas is None:
        return 0

    size = sum(result.slice.length for result in results if result.slice is not None)
    return context.throttler.throttle_fetch(quotas, size, context.clock.mono_ms())


def _error_response(request: FetchRequest, error: ErrorCode, version: int) -> FetchResponse:
    """Reject the whole request. Versions that use topic names also get the error on each partition."""
    response = FetchResponse(error_code=error)
    if version < TOPIC_IDS_FROM:
        response.responses = [
            FetchableTopicResponse(
                topic=topic.topic,
                partitions=[
                    PartitionData(
                        partition_index=partition.partition, error_code=error, high_watermark=-1, records=b""
                    )
                    for partition in topic.partitions
                ],
            )
            for topic in request.topics
        ]
    return response


def _session(
    request: FetchRequest, context: RequestContext, *, is_consumer: bool
) -> tuple[FetchSession | None, dict[Key, RequestedPartition]]:
    """Return the session that the request opens or continues, and the partitions that it names."""
    sessions = context.broker.fetch_sessions
    by_id = context.version >= TOPIC_IDS_FROM
    named = fetched_partitions(request)

    if request.session_epoch not in (INITIAL_EPOCH, FINAL_EPOCH):
        session = sessions.find(
            request.session_id, request.session_epoch, uses_topic_ids=by_id, now_ms=context.now.mono_ms
        )
        has_new = not named.keys() <= session.partitions.keys()
        session.update(named, forgotten_partitions(request))
        if has_new and is_consumer and has_too_many_unreadable(session, context):
            sessions.close(session.session_id)
            raise ApiError(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
        return session, named

    if request.session_id:
        sessions.close(request.session_id)
    if request.session_epoch == FINAL_EPOCH:
        return None, named

    opened = sessions.open(
        1 + context.entropy.below(2**31 - 1),
        len(named),
        privileged=not is_consumer,
        uses_topic_ids=by_id,
        now_ms=context.now.mono_ms,
    )
    if opened is not None:
        opened.update(named, [])
        if is_consumer and has_too_many_unreadable(opened, context):
            sessions.close(opened.session_id)
            return None, named
    return opened, named
