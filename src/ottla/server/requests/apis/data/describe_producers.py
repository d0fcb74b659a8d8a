"""DescribeProducers (key 61): describe each partition's producers and open transactions (KIP-664).

Errors, per partition: UNKNOWN_TOPIC_OR_PARTITION, INVALID_TOPIC_EXCEPTION.

Permission: READ on the topic.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.topics import topic_name_error
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.describe_producers_request import DescribeProducersRequest
from ottla.protocol.wire.messages.describe_producers_response import (
    DescribeProducersResponse,
    PartitionResponse,
    ProducerState,
    TopicResponse,
)
from ottla.server.core.log.producers.entry import ProducerEntry
from ottla.server.requests.context import RequestContext
from ottla.server.requests.steps import Steps, map_in_steps


def describe_producers(
    request: DescribeProducersRequest, context: RequestContext
) -> Steps[DescribeProducersResponse]:
    response = DescribeProducersResponse()
    described: dict[tuple[str, int], PartitionResponse] = {}  # in case a request repeats a large partition
    for topic in request.topics:
        partitions = []
        for index in topic.partition_indexes:
            if (topic.name, index) not in described:
                described[topic.name, index] = yield from _partition(topic.name, index, context)
            partitions.append(described[topic.name, index])
            yield
        response.topics.append(TopicResponse(name=topic.name, partitions=partitions))
    return response


def _partition(topic: str, index: int, context: RequestContext) -> Steps[PartitionResponse]:
    refusal = topic_name_error(topic)
    if refusal is not None:
        return PartitionResponse(
            partition_index=index, error_code=ErrorCode.INVALID_TOPIC_EXCEPTION, error_message=refusal
        )
    if not context.authorize_topic(Operation.READ, topic):
        code = ErrorCode.TOPIC_AUTHORIZATION_FAILED
        return PartitionResponse(partition_index=index, error_code=code, error_message=code.text)
    if context.image.topics.by_name(topic) is None:
        return PartitionResponse(
            partition_index=index,
            error_code=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
            error_message="This server does not host this topic-partition.",
        )

    partition, error = context.broker.partitions.find_leader(topic, ZERO, index)
    if partition is None:
        return PartitionResponse(partition_index=index, error_code=error)

    producers = sorted(partition.log.producers(), key=lambda producer: producer.producer_id)
    states = yield from map_in_steps(_producer, producers)
    return PartitionResponse(partition_index=index, active_producers=states)


def _producer(producer: ProducerEntry) -> ProducerState:
    return ProducerState(
        producer_id=producer.producer_id,
        producer_epoch=producer.epoch,
        last_sequence=producer.last_sequence,
        last_timestamp=producer.last_timestamp,
        coordinator_epoch=producer.coordinator_epoch,
        current_txn_start_offset=producer.transaction_start,
    )
