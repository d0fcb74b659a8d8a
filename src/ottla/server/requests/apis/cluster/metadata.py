"""Metadata (key 3): describe the brokers, the topics and their partitions.

Versions: to request all topics, a client sends an empty list in v0, and null in later versions. Version 4 can
forbid auto-creation, v5 adds offline replicas, v7 leader epochs, v8 authorized operations, v9 the flexible
encoding, and v10 topic ids. Version 12 accepts topic ids in requests, and v13 adds a top-level error.

Errors, for all topics: INVALID_REQUEST if a topic id is used before v12; UNKNOWN_SERVER_ERROR if a topic has
neither an id nor a name. Per topic: UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID, INVALID_TOPIC_EXCEPTION.
Per partition: LEADER_NOT_AVAILABLE, LISTENER_NOT_FOUND, REPLICA_NOT_AVAILABLE (v0 only).

Permissions: DESCRIBE on the topic. When all topics are requested, unauthorized ones are omitted.
Auto-creation requires CREATE on the cluster or on the topic.
"""

from collections.abc import Iterable

from ottla.protocol.authorization import CLUSTER, Operation, Resource, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import is_internal, topic_name_error
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.metadata_response import (
    MetadataResponse,
    MetadataResponseBroker,
    MetadataResponsePartition,
    MetadataResponseTopic,
)
from ottla.server.core.metadata.brokers import BrokerRegistration
from ottla.server.core.metadata.partitions import PartitionRegistration
from ottla.server.core.metadata.topics import Topic
from ottla.server.requests.context import RequestContext
from ottla.server.requests.metadata_view import ReplicaView, controller_for_clients
from ottla.server.requests.permission_log import TRACE
from ottla.server.requests.permissions import NOT_REQUESTED, authorized_operations, cluster_operations
from ottla.server.requests.steps import Steps

_IDS_FROM = 12
_ERROR_FROM = 13


def metadata(request: MetadataRequest, context: RequestContext) -> Steps[MetadataResponse]:
    if refusal := _validate(request, context.version):
        return refusal

    topics: list[MetadataResponseTopic] = []
    absent: list[str] = []
    creates = request.allow_auto_topic_creation and context.broker.settings.auto_create_topics_enable
    if request.topics is None or (context.version == 0 and not request.topics):
        for existing in context.image.topics.sorted_by_name():
            if context.authorize_topic(Operation.DESCRIBE, existing.name, if_denied=TRACE):
                topics.append(_topic(existing, context))
            yield
    else:
        for requested in _without_duplicates(request.topics):
            topics.append(_find_topic(requested, context, absent, creates=creates))
            yield

    if absent and creates:
        context.broker.auto_creation.create(absent, context.session)

    if request.include_topic_authorized_operations:
        for topic in topics:
            if topic.name is not None and topic.error_code != ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                topic.topic_authorized_operations = authorized_operations(
                    Resource(ResourceType.TOPIC, topic.name), context
                )
                yield

    alive = [broker for broker in context.image.brokers.alive() if broker.endpoint(context.listener.name)]
    return MetadataResponse(
        brokers=[_broker(broker, context.listener.name) for broker in alive],
        cluster_id=context.cluster_id,
        controller_id=controller_for_clients([broker.id for broker in alive], context),
        topics=topics,
        cluster_authorized_operations=(
            cluster_operations(context) if request.include_cluster_authorized_operations else NOT_REQUESTED
        ),
    )


def _without_duplicates(topics: list[MetadataRequestTopic]) -> Iterable[MetadataRequestTopic]:
    """Remove duplicate topics. If any topic has an id, also drop the topics that have no id."""
    if any(topic.topic_id != ZERO for topic in topics):
        topics = [topic for topic in topics if topic.topic_id != ZERO]
    return {(topic.topic_id, topic.name): topic for topic in topics}.values()


def _validate(request: MetadataRequest, version: int) -> MetadataResponse | None:
    """Return an error response if any topic has neither id nor name, or has an id before version 12."""
    topics = request.topics or []
    if version < _IDS_FROM and any(topic.topic_id != ZERO or topic.name is None for topic in topics):
        error = ErrorCode.INVALID_REQUEST
    elif any(topic.topic_id == ZERO and topic.name is None for topic in topics):
        error = ErrorCode.UNKNOWN_SERVER_ERROR
    else:
        return None

    return MetadataResponse(
        error_code=error if version >= _ERROR_FROM else ErrorCode.NONE,
        topics=[
            MetadataResponseTopic(name=topic.name or "", topic_id=topic.topic_id, error_code=error)
            for topic in topics
        ],
    )


def _find_topic(
    requested: MetadataRequestTopic, context: RequestContext, absent: list[str], *, creates: bool
) -> MetadataResponseTopic:
    """Describe one topic. If it doesn't exist and could be created, add its name to `absent`."""
    topics = context.image.topics
    if requested.topic_id != ZERO:
        topic = topics.by_id(requested.topic_id)
        if topic is None:
            return MetadataResponseTopic(
                name=None, topic_id=requested.topic_id, error_code=ErrorCode.UNKNOWN_TOPIC_ID
            )
        if not context.authorize_topic(Operation.DESCRIBE, topic.name):
            return MetadataResponseTopic(
                name=None, topic_id=requested.topic_id, error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED
            )
        return _topic(topic, context)

    name = requested.name or ""
    if not context.authorize_topic(Operation.DESCRIBE, name):
        return MetadataResponseTopic(name=name, error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    topic = topics.by_name(name)
    if topic is not None:
        return _topic(topic, context)

    if creates and not _may_create(name, context):
        return MetadataResponseTopic(
            name=name, error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED, is_internal=is_internal(name)
        )
    if topic_name_error(name) is not None:
        return MetadataResponseTopic(name=name, error_code=ErrorCode.INVALID_TOPIC_EXCEPTION)
    absent.append(name)
    return MetadataResponseTopic(
        name=name, error_code=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, is_internal=is_internal(name)
    )


def _may_create(name: str, context: RequestContext) -> bool:
    may_create_all = context.authorize(Operation.CREATE, CLUSTER, if_denied=TRACE)
    return may_create_all or context.authorize_topic(Operation.CREATE, name)


def _topic(topic: Topic, context: RequestContext) -> MetadataResponseTopic:
    view = ReplicaView(context, has_listener_error=context.version >= 6)
    partitions = [_partition(index, partition, view) for index, partition in topic.sorted_partitions()]
    if context.version == 0:
        for partition in partitions:
            _remove_unreachable_replicas(partition, view)
    return MetadataResponseTopic(
        name=topic.name, topic_id=topic.id, is_internal=is_internal(topic.name), partitions=partitions
    )


def _remove_unreachable_replicas(partition: MetadataResponsePartition, view: ReplicaView) -> None:
    """Remove replicas whose brokers aren't listed in the response, as version 0 clients expect."""
    reachable = list(filter(view.is_reachable, partition.replica_nodes))
    if len(reachable) < len(partition.replica_nodes):
        partition.error_code = partition.error_code or ErrorCode.REPLICA_NOT_AVAILABLE
        partition.replica_nodes = reachable
        partition.isr_nodes = list(filter(view.is_reachable, partition.isr_nodes))


def _partition(index: int, partition: PartitionRegistration, view: ReplicaView) -> MetadataResponsePartition:
    error, leader = view.usable_leader(partition)
    return MetadataResponsePartition(
        error_code=error,
        partition_index=index,
        leader_id=leader,
        leader_epoch=partition.leader_epoch,
        replica_nodes=list(partition.replicas),
        isr_nodes=list(partition.isr),
        offline_replicas=view.offline_replicas(partition),
    )


def _broker(broker: BrokerRegistration, listener: str) -> MetadataResponseBroker:
    endpoint = broker.endpoint(listener)
    assert endpoint is not None, "brokers without this listener were filtered out"
    return MetadataResponseBroker(node_id=broker.id, host=endpoint.host, port=endpoint.port, rack=broker.rack)
