"""Asks which operations a client is authorized to perform (KIP-430)."""

from collections.abc import Sequence

from ottla.client.core.call import ANYONE, Call, raise_error
from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.describe_cluster_request import DescribeClusterRequest
from ottla.protocol.wire.messages.describe_cluster_response import DescribeClusterResponse
from ottla.protocol.wire.messages.heartbeat_request import HeartbeatRequest
from ottla.protocol.wire.messages.heartbeat_response import HeartbeatResponse
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.metadata_response import MetadataResponse


def topic_permissions(topic: str) -> Call[frozenset[Operation]]:
    """Return which operations this client may perform on a topic."""
    request = MetadataRequest(
        topics=[MetadataRequestTopic(name=topic)],
        allow_auto_topic_creation=False,
        include_topic_authorized_operations=True,
    )
    return Call("describeTopics", ANYONE, request, _read_topic_permissions)


def permissions_by_topic(topics: Sequence[str]) -> Call[dict[str, frozenset[Operation]]]:
    """Like `topic_permissions`, but for several topics, which don't have to exist."""

    def read(response: MetadataResponse) -> dict[str, frozenset[Operation]]:
        return {
            topic.name or "": _operations(max(topic.topic_authorized_operations, 0))
            for topic in response.topics
        }

    request = MetadataRequest(
        topics=[MetadataRequestTopic(name=topic) for topic in topics],
        allow_auto_topic_creation=False,
        include_topic_authorized_operations=True,
    )
    return Call("describeTopics", ANYONE, request, read)


def hidden_topics(names: Sequence[str]) -> Call[list[str]]:
    """Return the topics that this client may not describe. Brokers don't reveal whether they exist."""

    def read(response: MetadataResponse) -> list[str]:
        refused = ErrorCode.TOPIC_AUTHORIZATION_FAILED
        return sorted(topic.name or "" for topic in response.topics if topic.error_code == refused)

    topics = [MetadataRequestTopic(name=name) for name in names]
    return Call(
        "describeTopics", ANYONE, MetadataRequest(topics=topics, allow_auto_topic_creation=False), read
    )


def _read_topic_permissions(response: MetadataResponse) -> frozenset[Operation]:
    (topic,) = response.topics
    if topic.error_code not in (ErrorCode.NONE, ErrorCode.TOPIC_AUTHORIZATION_FAILED):
        raise ApiError(ErrorCode(topic.error_code))
    if topic.error_code:
        return frozenset()
    return _operations(topic.topic_authorized_operations)


def cluster_permissions() -> Call[frozenset[Operation]]:
    """Return which operations this client may perform on the cluster."""

    def read(response: DescribeClusterResponse) -> frozenset[Operation]:
        raise_error(response.error_code, response.error_message)
        return _operations(response.cluster_authorized_operations)

    return Call(
        "describeCluster", ANYONE, DescribeClusterRequest(include_cluster_authorized_operations=True), read
    )


def _operations(bits: int) -> frozenset[Operation]:
    return frozenset([operation for operation in Operation if bits >> operation & 1])


def check_group_permission(group: str) -> Call[None]:
    """Raise GROUP_AUTHORIZATION_FAILED if this client isn't allowed to consume as part of `group`.

    The check sends a heartbeat without a member id, which has no side effects. The heartbeat goes to any
    broker, because every broker can authorize it, and because looking up the coordinator would create
    `__consumer_offsets`.
    """
    request = HeartbeatRequest(group_id=group, generation_id=-1)
    return Call("heartbeat", ANYONE, request, _check_heartbeat)


def _check_heartbeat(response: HeartbeatResponse) -> None:
    if response.error_code == ErrorCode.GROUP_AUTHORIZATION_FAILED:
        raise_error(response.error_code)
