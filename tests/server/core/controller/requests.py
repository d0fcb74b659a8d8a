"""Helpers that send controller requests and return the relevant response fields."""

from typing import Any

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.alter_partition_reassignments_request import (
    AlterPartitionReassignmentsRequest,
    ReassignablePartition,
    ReassignableTopic,
)
from ottla.protocol.wire.messages.alter_partition_request import (
    AlterPartitionRequest,
    BrokerState,
    PartitionData,
    TopicData,
)
from ottla.protocol.wire.messages.alter_partition_response import AlterPartitionResponse
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.protocol.wire.messages.create_topics_response import CreatableTopicResult, CreateTopicsResponse
from ottla.server.core.controller.isr import AlterPartition
from ottla.server.core.controller.topics.create_topics import CreateTopics
from ottla.server.core.controller.topics.reassignments import AlterPartitionReassignments
from ottla.server.core.metadata.partitions import PartitionRegistration
from tests.server.core.controller.cluster import Cluster


def partition(cluster: Cluster, name: str = "foo", index: int = 0) -> PartitionRegistration:
    found = cluster.image.topics.partition(name, index)
    assert found is not None
    return found


def propose(
    cluster: Cluster, sender: int, name: str, index: int, isr: list[int], **changes: Any
) -> tuple[ErrorCode, tuple[int, int, list[int]]]:
    """Propose an ISR. Return the error, and leader, partition epoch and ISR of the response."""
    broker, topic = cluster.image.brokers.get(sender), cluster.image.topics.by_name(name)
    assert broker is not None
    assert topic is not None
    present = topic.partitions[index]
    fields: dict[str, Any] = {
        "partition_index": index,
        "leader_epoch": present.leader_epoch,
        "partition_epoch": present.partition_epoch,
        "leader_recovery_state": 0,
    }
    epochs = changes.pop("epochs", {})
    version = changes.pop("version", 3)
    if version >= 3:
        fields["new_isr_with_epochs"] = [
            BrokerState(broker_id=each, broker_epoch=epochs.get(each, -1)) for each in isr
        ]
    else:
        fields["new_isr"] = isr
    data = TopicData(topic_id=topic.id, partitions=[PartitionData(**(fields | changes))])
    request = AlterPartitionRequest(broker_id=sender, broker_epoch=broker.epoch, topics=[data])
    response = cluster.run(AlterPartition(request, version))
    assert isinstance(response, AlterPartitionResponse)
    assert response.error_code == 0
    result = response.topics[0].partitions[0]
    return ErrorCode(result.error_code), (result.leader_id, result.partition_epoch, result.isr)


def move(
    cluster: Cluster, name: str, index: int, replicas: list[int] | None, *, resize: bool = True
) -> tuple[ErrorCode, str | None]:
    wanted = ReassignablePartition(partition_index=index, replicas=replicas)
    request = AlterPartitionReassignmentsRequest(
        topics=[ReassignableTopic(name=name, partitions=[wanted])], allow_replication_factor_change=resize
    )
    response = cluster.run(AlterPartitionReassignments(request))
    (result,) = response.responses[0].partitions
    return ErrorCode(result.error_code), result.error_message


def create(
    cluster: Cluster, *topics: CreatableTopic, validate_only: bool = False
) -> list[CreatableTopicResult]:
    request = CreateTopicsRequest(topics=list(topics), validate_only=validate_only)
    response = cluster.run(CreateTopics(request, frozenset(topic.name for topic in topics)))
    assert isinstance(response, CreateTopicsResponse)
    return response.topics


def topic(name: str = "foo", partitions: int = -1, factor: int = -1, **changes: Any) -> CreatableTopic:
    return CreatableTopic(name=name, num_partitions=partitions, replication_factor=factor, **changes)
