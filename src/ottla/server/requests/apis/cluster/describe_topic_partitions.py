"""DescribeTopicPartitions (key 75): page through partitions and their eligible leaders (KIP-966).

Topics are sorted by name, and the cursor points to the first partition on the next page.

Errors, per topic: UNKNOWN_TOPIC_OR_PARTITION, INVALID_TOPIC_EXCEPTION. Every topic fails with INVALID_REQUEST
if the cursor is negative or points to a topic that wasn't requested.

Permission: DESCRIBE on the topic. When all topics are requested, unauthorized ones are omitted.
"""

from ottla.protocol.authorization import Operation, Resource, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import is_internal, topic_name_error
from ottla.protocol.wire.messages.describe_topic_partitions_request import DescribeTopicPartitionsRequest
from ottla.protocol.wire.messages.describe_topic_partitions_response import (
    Cursor,
    DescribeTopicPartitionsResponse,
    DescribeTopicPartitionsResponsePartition,
    DescribeTopicPartitionsResponseTopic,
)
from ottla.server.core.metadata.partitions import PartitionRegistration
from ottla.server.requests.context import RequestContext
from ottla.server.requests.metadata_view import ReplicaView
from ottla.server.requests.permissions import authorized_operations, permitted_topics


def describe_topic_partitions(
    request: DescribeTopicPartitionsRequest, context: RequestContext
) -> DescribeTopicPartitionsResponse:
    if refusal := _validate(request):
        topics = [
            DescribeTopicPartitionsResponseTopic(name=topic.name, error_code=refusal)
            for topic in request.topics
        ]
        return DescribeTopicPartitionsResponse(topics=topics)

    cursor = request.cursor
    first_name, first_index = ("", 0) if cursor is None else (cursor.topic_name, cursor.partition_index)
    asked = {topic.name for topic in request.topics}
    requested = asked or {topic.name for topic in context.image.topics.sorted_by_name()}
    names = {name for name in requested if name >= first_name}
    permitted = permitted_topics(Operation.DESCRIBE, names, context)

    room = max(1, min(request.response_partition_limit, context.broker.settings.partitions_per_response_max))
    response = DescribeTopicPartitionsResponse()
    for name in sorted(permitted):
        if room <= 0:
            response.next_cursor = Cursor(topic_name=name, partition_index=0)
            break
        topic, resume_at = _topic(name, first_index if name == first_name else 0, room, context)
        response.topics.append(topic)
        room -= len(topic.partitions)
        if resume_at is not None:
            response.next_cursor = Cursor(topic_name=name, partition_index=resume_at)
            break

    response.topics += [
        DescribeTopicPartitionsResponseTopic(name=name, error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED)
        for name in asked & names - permitted
    ]
    return response


def _validate(request: DescribeTopicPartitionsRequest) -> ErrorCode | None:
    """Return INVALID_REQUEST if the cursor is negative or points to a topic that wasn't requested."""
    cursor = request.cursor
    if cursor is None:
        return None
    names = {topic.name for topic in request.topics}
    if cursor.partition_index < 0 or (names and cursor.topic_name not in names):
        return ErrorCode.INVALID_REQUEST
    return None


def _topic(
    name: str, first: int, limit: int, context: RequestContext
) -> tuple[DescribeTopicPartitionsResponseTopic, int | None]:
    """Describe up to `limit` of a topic's partitions, starting at partition `first`.

    Also return the partition to resume from on the next page, or None if no partitions remain.
    """
    existing = context.image.topics.by_name(name)
    operations = authorized_operations(Resource(ResourceType.TOPIC, name), context)
    if existing is None:
        error = (
            ErrorCode.INVALID_TOPIC_EXCEPTION
            if topic_name_error(name)
            else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        )
        return DescribeTopicPartitionsResponseTopic(
            name=name, error_code=error, topic_authorized_operations=operations
        ), None

    requested = [(index, partition) for index, partition in existing.sorted_partitions() if index >= first]
    view = ReplicaView(context, has_listener_error=True)
    topic = DescribeTopicPartitionsResponseTopic(
        name=name,
        topic_id=existing.id,
        is_internal=is_internal(name),
        partitions=[_partition(index, partition, view) for index, partition in requested[:limit]],
        topic_authorized_operations=operations,
    )
    return topic, requested[limit][0] if len(requested) > limit else None


def _partition(
    index: int, partition: PartitionRegistration, view: ReplicaView
) -> DescribeTopicPartitionsResponsePartition:
    _, leader = view.usable_leader(partition)
    return DescribeTopicPartitionsResponsePartition(
        partition_index=index,
        leader_id=leader,
        leader_epoch=partition.leader_epoch,
        replica_nodes=list(partition.replicas),
        isr_nodes=list(partition.isr),
        eligible_leader_replicas=list(partition.elr),
        last_known_elr=list(partition.last_known_elr),
        offline_replicas=view.offline_replicas(partition),
    )
