"""DeleteShareGroupOffsets (key 92): delete an empty share group's offsets for some topics (KIP-932).

Versions: 0.

Errors: NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND, UNSUPPORTED_VERSION (without `share.version` 1),
INVALID_GROUP_ID. Per topic: UNKNOWN_TOPIC_OR_PARTITION, or any error from the share coordinator.

Permissions: DELETE on the group, and READ on the topics.
"""

from collections.abc import Mapping

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.delete_share_group_offsets_request import DeleteShareGroupOffsetsRequest
from ottla.protocol.wire.messages.delete_share_group_offsets_response import (
    DeleteShareGroupOffsetsResponse,
    DeleteShareGroupOffsetsResponseTopic,
)
from ottla.server.core.groups.share.offsets import ForgetTopics, StatesDeleted
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import permitted_topics
from ottla.server.requests.share_group_states import Errors, check_administrator, delete_states


def delete_share_group_offsets(
    request: DeleteShareGroupOffsetsRequest, context: RequestContext
) -> Deferred[DeleteShareGroupOffsetsResponse]:
    check_administrator(Operation.DELETE, request.group_id, context)
    names = [topic.topic_name for topic in request.topics]
    permitted = permitted_topics(Operation.READ, names, context)

    def delete(
        forgotten: Mapping[bytes, frozenset[int]] | CommandRefused,
    ) -> Deferred[DeleteShareGroupOffsetsResponse]:
        if isinstance(forgotten, CommandRefused):
            error, message = forgotten
            return settled_deferred(DeleteShareGroupOffsetsResponse(error_code=error, error_message=message))
        return delete_states(request.group_id, forgotten, context).and_then(record)

    def record(errors: Errors) -> Deferred[DeleteShareGroupOffsetsResponse]:
        failed = {partition.topic_id for partition, error in errors.items() if error}
        deleted = frozenset(partition.topic_id for partition in errors) - failed
        recorded = context.broker.groups.submit(request.group_id, StatesDeleted(request.group_id, deleted))
        return recorded.then(lambda error: _response(names, errors, permitted, context))

    return context.broker.groups.submit(request.group_id, ForgetTopics(request.group_id, permitted)).and_then(
        delete
    )


def _response(
    names: list[str], errors: Errors, permitted: frozenset[str], context: RequestContext
) -> DeleteShareGroupOffsetsResponse:
    return DeleteShareGroupOffsetsResponse(
        responses=[_topic(name, errors, context, is_permitted=name in permitted) for name in names]
    )


def _topic(
    name: str, errors: Errors, context: RequestContext, *, is_permitted: bool
) -> DeleteShareGroupOffsetsResponseTopic:
    topic = context.image.topics.by_name(name)
    codes = [error for (topic_id, _), error in errors.items() if topic is not None and topic_id == topic.id]

    if not is_permitted:
        error = ErrorCode.TOPIC_AUTHORIZATION_FAILED
        message = ErrorCode.TOPIC_AUTHORIZATION_FAILED.text
    elif not codes:
        error = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        message = error.text if topic is None else "There is no offset information to delete."
    else:
        error = next((code for code in codes if code), ErrorCode.NONE)
        message = error.text

    return DeleteShareGroupOffsetsResponseTopic(
        topic_name=name,
        topic_id=topic.id if topic is not None and codes else ZERO,
        error_code=error,
        error_message=message if error else None,
    )
