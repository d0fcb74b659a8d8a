"""CreateTopics (key 19): create topics with their partitions and configurations.

Versions: 2 to 7. Version 4 adds defaults for the partition count and replication factor, v5 adds the flexible
encoding and returns configurations, and v7 returns topic ids.

Errors, per topic: INVALID_REQUEST if a topic is listed twice. The controller may also return
TOPIC_ALREADY_EXISTS, INVALID_TOPIC_EXCEPTION, INVALID_PARTITIONS, INVALID_REPLICATION_FACTOR,
INVALID_REPLICA_ASSIGNMENT, INVALID_CONFIG, POLICY_VIOLATION, NOT_CONTROLLER or THROTTLING_QUOTA_EXCEEDED.

Permissions: CREATE on the cluster or on the topic. The response includes a topic's configuration only if the
client has DESCRIBE_CONFIGS on it.
"""

from collections import Counter

from ottla.protocol.authorization import CLUSTER, Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.wire.messages.create_topics_request import CreateTopicsRequest
from ottla.protocol.wire.messages.create_topics_response import CreatableTopicResult, CreateTopicsResponse
from ottla.server.core.controller.topics.create_topics import CreateTopics
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permission_log import TRACE
from ottla.server.requests.permissions import permitted_topics

_DUPLICATE = ErrorCode.INVALID_REQUEST, "Duplicate topic name."
_UNAUTHORIZED = ErrorCode.TOPIC_AUTHORIZATION_FAILED, "Authorization failed."
FORWARDED_BY = "pipeline"


def create_topics(request: CreateTopicsRequest, context: RequestContext) -> Deferred[CreateTopicsResponse]:
    occurrences = Counter(topic.name for topic in request.topics)
    refused = [_error_result(name, *_DUPLICATE) for name, count in occurrences.items() if count > 1]

    # The controller rejects the metadata topic regardless of the client's permissions.
    names = {name for name, count in occurrences.items() if count == 1 and name != METADATA_TOPIC}
    unauthorized = set[str]()
    if not context.authorize(Operation.CREATE, CLUSTER, if_denied=TRACE):
        unauthorized = names - permitted_topics(Operation.CREATE, names, context)
    refused += [_error_result(name, *_UNAUTHORIZED) for name in unauthorized]
    request.topics = [
        topic for topic in request.topics if occurrences[topic.name] == 1 and topic.name not in unauthorized
    ]

    describable = permitted_topics(Operation.DESCRIBE_CONFIGS, names, context, if_denied=TRACE)
    mutations = context.mutations(strict_from=6)
    deferred = context.submit(CreateTopics(request, describable, charge=mutations.charge))
    return deferred.then(
        lambda response: CreateTopicsResponse(
            topics=[*response.topics, *refused], throttle_time_ms=mutations.throttle_ms
        )
    )


def _error_result(name: str, error: ErrorCode, message: str) -> CreatableTopicResult:
    return CreatableTopicResult(
        name=name, error_code=error, error_message=message, num_partitions=-1, replication_factor=-1
    )
