"""Lists, creates, deletes and describes topics, and adds partitions."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from ottla.client.core.call import ANYONE, CONTROLLER, Call, error_code, raise_error
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages import (
    create_partitions_request,
    describe_topic_partitions_request,
    describe_topic_partitions_response,
)
from ottla.protocol.wire.messages.create_partitions_response import CreatePartitionsResponse
from ottla.protocol.wire.messages.create_topics_request import (
    CreatableReplicaAssignment,
    CreatableTopic,
    CreatableTopicConfig,
    CreateTopicsRequest,
)
from ottla.protocol.wire.messages.create_topics_response import CreateTopicsResponse
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest, DeleteTopicState
from ottla.protocol.wire.messages.delete_topics_response import DeleteTopicsResponse
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.metadata_response import MetadataResponse

_NOT_CONTROLLER = (ErrorCode.NOT_CONTROLLER,)
_CHANGE_TIMEOUT_MS = 30_000
CLUSTER_DEFAULT = -1


class TopicListing(NamedTuple):
    """One entry in a topic listing. Java: `TopicListing`."""

    name: str
    id: bytes
    internal: bool


class DescribedPartition(NamedTuple):
    """A partition. `elr` and `last_known_elr` are None if the cluster does not support them (KIP-966).

    Java: `TopicPartitionInfo`.
    """

    partition: int
    leader: int | None
    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    elr: tuple[int, ...] | None
    last_known_elr: tuple[int, ...] | None


class DescribedTopic(NamedTuple):
    """A topic and its partitions. Java: `TopicDescription`."""

    name: str
    id: bytes
    partitions: list[DescribedPartition]


@dataclass(slots=True)
class TopicPage:
    """One page of topic descriptions. `cursor` is where the next page starts, or None on the last page."""

    topics: list[DescribedTopic]
    cursor: tuple[str, int] | None


def list_topics() -> Call[list[TopicListing]]:
    """List all topics, including internal ones.

    Java: `Admin.listTopics`.

    Example:
        ```
        names = [topic.name for topic in await admin.list_topics() if not topic.internal]
        ```
    """
    return Call(
        "listTopics", ANYONE, MetadataRequest(topics=None, allow_auto_topic_creation=False), _read_listings
    )


def _read_listings(response: MetadataResponse) -> list[TopicListing]:
    return [
        TopicListing(topic.name, topic.topic_id, topic.is_internal)
        for topic in response.topics
        if topic.name is not None
    ]


def create_topic(
    name: str,
    partitions: int = CLUSTER_DEFAULT,
    replication_factor: int = CLUSTER_DEFAULT,
    assignment: Mapping[int, Sequence[int]] | None = None,
    configs: Mapping[str, str] | None = None,
    *,
    validate_only: bool = False,
) -> Call[None]:
    """Create a topic or, with `validate_only`, just check that it could be created.

    `assignment` maps each partition to its replicas, and overrides `partitions` and `replication_factor`.
    """
    topic = CreatableTopic(
        name=name,
        num_partitions=CLUSTER_DEFAULT if assignment else partitions,
        replication_factor=CLUSTER_DEFAULT if assignment else replication_factor,
        assignments=[
            CreatableReplicaAssignment(partition_index=index, broker_ids=list(brokers))
            for index, brokers in (assignment or {}).items()
        ],
        configs=[CreatableTopicConfig(name=key, value=value) for key, value in (configs or {}).items()],
    )
    request = CreateTopicsRequest(topics=[topic], timeout_ms=_CHANGE_TIMEOUT_MS, validate_only=validate_only)
    return Call("createTopics", CONTROLLER, request, _check_created)


def _check_created(response: CreateTopicsResponse) -> None:
    for topic in response.topics:
        raise_error(topic.error_code, topic.error_message, retriable=_NOT_CONTROLLER)


def delete_topics(names: Sequence[str]) -> Call[None]:
    """Delete topics. If any deletion fails, the first error is raised."""
    request = DeleteTopicsRequest(
        topics=[DeleteTopicState(name=name) for name in names], timeout_ms=_CHANGE_TIMEOUT_MS
    )
    return Call("deleteTopics", CONTROLLER, request, _check_deleted)


def _check_deleted(response: DeleteTopicsResponse) -> None:
    for topic in response.responses:
        raise_error(topic.error_code, topic.error_message, retriable=_NOT_CONTROLLER)


def create_partitions(
    counts: Mapping[str, int], replicas: Mapping[str, Sequence[Sequence[int]]] | None = None
) -> Call[None]:
    """Increase each topic's partition count to the value in `counts`.

    `replicas` optionally lists the broker ids for each new partition, by topic. The first id is the preferred
    leader.
    """
    chosen = replicas or {}
    topics = [
        create_partitions_request.CreatePartitionsTopic(
            name=name,
            count=count,
            assignments=[
                create_partitions_request.CreatePartitionsAssignment(broker_ids=list(ids))
                for ids in chosen[name]
            ]
            if name in chosen
            else None,
        )
        for name, count in counts.items()
    ]
    request = create_partitions_request.CreatePartitionsRequest(topics=topics, timeout_ms=_CHANGE_TIMEOUT_MS)
    return Call("createPartitions", CONTROLLER, request, _check_partitions_created)


def _check_partitions_created(response: CreatePartitionsResponse) -> None:
    for topic in response.results:
        raise_error(topic.error_code, topic.error_message, retriable=_NOT_CONTROLLER)


def describe_topics(
    names: Sequence[str], limit: int, cursor: tuple[str, int] | None = None
) -> Call[TopicPage]:
    """Describe topics starting at `cursor`, with at most `limit` partitions per page (KIP-966)."""
    request = describe_topic_partitions_request.DescribeTopicPartitionsRequest(
        topics=[describe_topic_partitions_request.TopicRequest(name=name) for name in sorted(names)],
        response_partition_limit=limit,
        cursor=cursor
        and describe_topic_partitions_request.Cursor(topic_name=cursor[0], partition_index=cursor[1]),
    )
    return Call("describeTopicPartitions", ANYONE, request, _read_topic_page)


def _read_topic_page(
    response: describe_topic_partitions_response.DescribeTopicPartitionsResponse,
) -> TopicPage:
    topics = []
    for topic in response.topics:
        raise_error(topic.error_code)
        assert topic.name is not None, "only topics with errors have no name"

        partitions = [
            DescribedPartition(
                partition.partition_index,
                None if partition.leader_id < 0 else partition.leader_id,
                tuple(partition.replica_nodes),
                tuple(partition.isr_nodes),
                None
                if partition.eligible_leader_replicas is None
                else tuple(partition.eligible_leader_replicas),
                None if partition.last_known_elr is None else tuple(partition.last_known_elr),
            )
            for partition in topic.partitions
        ]
        topics.append(DescribedTopic(topic.name, topic.topic_id, partitions))

    next_ = response.next_cursor
    return TopicPage(topics, None if next_ is None else (next_.topic_name, next_.partition_index))


def describe_topic_ids(ids: Sequence[bytes]) -> Call[list[DescribedTopic]]:
    """Describe topics by id. Metadata responses don't include the ELR, so the ELR fields are None.

    Java: `Admin.describeTopics`.
    """
    request = MetadataRequest(
        topics=[MetadataRequestTopic(name=None, topic_id=topic_id) for topic_id in ids],
        allow_auto_topic_creation=False,
    )
    return Call("describeTopicsWithIds", ANYONE, request, _read_topics_by_id)


def _read_topics_by_id(response: MetadataResponse) -> list[DescribedTopic]:
    topics = []
    for topic in response.topics:
        if topic.error_code:
            raise ApiError(error_code(topic.error_code))

        partitions = [
            DescribedPartition(
                partition.partition_index,
                None if partition.leader_id < 0 else partition.leader_id,
                tuple(partition.replica_nodes),
                tuple(partition.isr_nodes),
                None,
                None,
            )
            for partition in topic.partitions
        ]

        assert topic.name is not None, "existing topics have names"
        topics.append(DescribedTopic(topic.name, topic.topic_id, partitions))
    return topics
