"""ShareAcknowledge (key 79): report which records were processed, without fetching more (KIP-932).

Versions: v2 can renew acquisition locks (KIP-1222).

Errors: INVALID_REQUEST, SHARE_SESSION_NOT_FOUND, INVALID_SHARE_SESSION_EPOCH, UNSUPPORTED_VERSION (without
`share.version` 1). Per partition: INVALID_REQUEST, NOT_LEADER_OR_FOLLOWER, UNKNOWN_TOPIC_ID,
UNKNOWN_TOPIC_OR_PARTITION; INVALID_RECORD_STATE for records that the member hasn't acquired;
COORDINATOR_NOT_AVAILABLE if the result can't be stored.

Permissions: READ on the group and the topics.
"""

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.share_acknowledge_request import ShareAcknowledgeRequest
from ottla.protocol.wire.messages.share_acknowledge_response import (
    NodeEndpoint,
    PartitionData,
    ShareAcknowledgeResponse,
    ShareAcknowledgeTopicResponse,
)
from ottla.server.core.shares.sessions import FINAL_EPOCH, INITIAL_EPOCH
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.data.share_requests import Results, acknowledge, add_leaders, check_member


def share_acknowledge(
    request: ShareAcknowledgeRequest, context: RequestContext
) -> Deferred[ShareAcknowledgeResponse]:
    group_id, member_id = check_member(request, context)
    partitions = context.broker.share_partitions()
    epoch = request.share_session_epoch
    if epoch == INITIAL_EPOCH:
        raise ApiError(ErrorCode.INVALID_SHARE_SESSION_EPOCH)
    session = partitions.sessions.find(group_id, member_id, epoch)

    def respond(results: Results) -> ShareAcknowledgeResponse:
        if epoch == FINAL_EPOCH:
            partitions.leave(session)

        topics: dict[bytes, ShareAcknowledgeTopicResponse] = {}
        for key, failure in results.items():
            data = PartitionData(partition_index=key.partition)
            if failure is not None:
                data.error_code, data.error_message = failure
            topic = topics.setdefault(key.topic_id, ShareAcknowledgeTopicResponse(topic_id=key.topic_id))
            topic.partitions.append(data)

        responses = list(topics.values())
        return ShareAcknowledgeResponse(
            acquisition_lock_timeout_ms=partitions.settings(group_id).delivery.record_lock_duration_ms,
            responses=responses,
            node_endpoints=add_leaders(responses, context, NodeEndpoint),
        )

    return acknowledge(request, group_id, member_id, context).then(respond)
