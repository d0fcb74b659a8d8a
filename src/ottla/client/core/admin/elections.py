"""Triggers partition leader elections (KIP-460)."""

from collections.abc import Sequence

from ottla.client.core.call import CONTROLLER, Call, error_of, raise_error
from ottla.client.core.consumer.protocol import by_topic
from ottla.protocol.election_type import ElectionType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.elect_leaders_request import ElectLeadersRequest, TopicPartitions
from ottla.protocol.wire.messages.elect_leaders_response import ElectLeadersResponse


def elect_leaders(
    kind: ElectionType, partitions: Sequence[TopicPartition] | None = None, timeout_ms: int = 30_000
) -> Call[dict[TopicPartition, ApiError | None]]:
    """Elect leaders for `partitions`, or for all partitions that need an election.

    Returns each partition's error, or None if there was no error.

    Java: `Admin.electLeaders`.
    """
    topics = None
    if partitions is not None:
        topics = [
            TopicPartitions(topic=topic, partitions=indexes)
            for topic, indexes in by_topic(partitions).items()
        ]

    request = ElectLeadersRequest(election_type=kind, topic_partitions=topics, timeout_ms=timeout_ms)
    return Call("electLeaders", CONTROLLER, request, _read_election_errors)


def _read_election_errors(response: ElectLeadersResponse) -> dict[TopicPartition, ApiError | None]:
    raise_error(response.error_code, retriable=(ErrorCode.NOT_CONTROLLER,))
    return {
        TopicPartition(topic.topic, result.partition_id): error_of(result.error_code, result.error_message)
        for topic in response.replica_election_results
        for result in topic.partition_result
    }
