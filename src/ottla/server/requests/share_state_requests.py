"""Passes brokers' share group state requests on to the share coordinators."""

from typing import Any

from ottla.protocol.authorization import CLUSTER, Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.shares.partition_key import SharePartitionKey
from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds, settled_deferred
from ottla.server.requests.context import RequestContext


def submit_each(
    request: Any, context: RequestContext, command_class: Any, topic_class: Any, response_class: Any
) -> Deferred[Any]:
    """Run a command for each partition in the request.

    The last three arguments are the classes for the command, the per-topic result, and the response. As in
    Kafka, the response is empty if the request has no group, no topics, or a topic without partitions.
    """
    if not request.group_id.strip() or not all(topic.partitions for topic in request.topics):
        return settled_deferred(response_class())

    is_allowed = context.authorize(Operation.CLUSTER_ACTION, CLUSTER)

    def submit(topic_id: bytes, data: Any) -> Deferred[Any]:
        key = SharePartitionKey(request.group_id, topic_id, data.partition)
        command = command_class(key, data)
        if not is_allowed:
            return settled_deferred(command.refused(ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)))
        return context.broker.shares.submit(str(key), command)

    topics = [
        gather_deferreds([submit(topic.topic_id, data) for data in topic.partitions])
        for topic in request.topics
    ]
    return gather_deferreds(topics).then(
        lambda results: response_class(
            results=[
                topic_class(topic_id=topic.topic_id, partitions=partitions)
                for topic, partitions in zip(request.topics, results, strict=True)
            ]
        )
    )
