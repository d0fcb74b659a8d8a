"""CreatePartitions (key 37): add partitions to topics.

Versions: 0 to 3. Version 2 adds the flexible encoding.

Errors, per topic: INVALID_PARTITIONS, INVALID_REPLICA_ASSIGNMENT, UNKNOWN_TOPIC_OR_PARTITION,
INVALID_REQUEST, NOT_CONTROLLER.

Permission: ALTER on the topic.
"""

from collections import Counter

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.create_partitions_request import CreatePartitionsRequest
from ottla.protocol.wire.messages.create_partitions_response import (
    CreatePartitionsResponse,
    CreatePartitionsTopicResult,
)
from ottla.server.core.controller.topics.create_partitions import CreatePartitions
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import permitted_topics

FORWARDED_BY = "pipeline"


def create_partitions(
    request: CreatePartitionsRequest, context: RequestContext
) -> Deferred[CreatePartitionsResponse]:
    occurrences = Counter(topic.name for topic in request.topics)
    names = {name for name, count in occurrences.items() if count == 1}
    unauthorized = names - permitted_topics(Operation.ALTER, names, context)
    request.topics = [topic for topic in request.topics if topic.name not in unauthorized]
    refused = [
        CreatePartitionsTopicResult(name=name, error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED)
        for name in unauthorized
    ]

    mutations = context.mutations(strict_from=3)
    deferred = context.submit(CreatePartitions(request, mutations.charge))
    return deferred.then(
        lambda response: CreatePartitionsResponse(
            results=[*response.results, *refused], throttle_time_ms=mutations.throttle_ms
        )
    )
