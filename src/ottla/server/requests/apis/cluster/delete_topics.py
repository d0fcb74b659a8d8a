"""DeleteTopics (key 20): delete topics, by name or by id.

Versions: 1 to 6. Version 4 adds the flexible encoding, v5 error messages, and v6 topic ids (KIP-516).

Errors, per topic: UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID, INVALID_REQUEST, NOT_CONTROLLER.

Permission: DELETE on the cluster or on the topic. When a client deletes by id, the response includes the
topic's name only if the client also has DESCRIBE.
"""

from ottla.protocol.authorization import CLUSTER, Operation, allow_all
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest
from ottla.protocol.wire.messages.delete_topics_response import DeleteTopicsResponse
from ottla.server.core.controller.topics.delete_topics import DeleteTopics
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permission_log import TRACE

FORWARDED_BY = "pipeline"


def delete_topics(request: DeleteTopicsRequest, context: RequestContext) -> Deferred[DeleteTopicsResponse]:
    may_delete_all = context.authorize(Operation.DELETE, CLUSTER, if_denied=TRACE)
    authorize = allow_all if may_delete_all else context.authorize
    mutations = context.mutations(strict_from=5)

    def finish(response: DeleteTopicsResponse) -> DeleteTopicsResponse:
        response.throttle_time_ms = mutations.throttle_ms
        return response

    return context.submit(DeleteTopics(request, context.version, authorize, mutations.charge)).then(finish)
