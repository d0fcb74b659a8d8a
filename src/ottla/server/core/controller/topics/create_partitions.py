"""CreatePartitions (37): add partitions to topics."""

from collections import Counter
from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.create_partitions_request import (
    CreatePartitionsRequest,
    CreatePartitionsTopic,
)
from ottla.protocol.wire.messages.create_partitions_response import (
    CreatePartitionsResponse,
    CreatePartitionsTopicResult,
)
from ottla.server.core.controller.context import RECORDS_MAX, ControllerContext, message_of
from ottla.server.core.controller.topics.assignment import manual_partition, placed_partitions
from ottla.server.core.controller.topics.mutation_quota import MutationCounter, no_quota
from ottla.server.core.metadata.partitions import PartitionRegistration, record_of
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.metadata.topics import Topic


class CreatePartitions(NamedTuple):
    """Add partitions to the requested topics. Each topic succeeds or fails independently."""

    request: CreatePartitionsRequest
    charge: MutationCounter = no_quota

    def decide(self, context: ControllerContext) -> CreatePartitionsResponse:
        records: list[MetadataRecord] = []
        occurrences = Counter(topic.name for topic in self.request.topics)
        results = [
            _error_result(name, ApiError(ErrorCode.INVALID_REQUEST, "Duplicate topic name."))
            for name, count in occurrences.items()
            if count > 1
        ]

        extended = [requested for requested in self.request.topics if occurrences[requested.name] == 1]
        if sum(_count_new_partitions(context, requested) for requested in extended) > RECORDS_MAX:
            raise ApiError(
                ErrorCode.POLICY_VIOLATION, "Excessively large number of additional partitions per request."
            )

        for requested in extended:
            try:
                added = _extend(context, requested)
                self.charge(len(added))
                records += added
            except ApiError as refusal:
                results.append(_error_result(requested.name, refusal))
            else:
                results.append(CreatePartitionsTopicResult(name=requested.name))

        if not self.request.validate_only:
            context.write(*records)
        return CreatePartitionsResponse(results=results)

    def refused(self, error: ApiError) -> CreatePartitionsResponse:
        return CreatePartitionsResponse(
            results=[_error_result(topic.name, error) for topic in self.request.topics]
        )


def _extend(context: ControllerContext, requested: CreatePartitionsTopic) -> list[MetadataRecord]:
    topic = context.image.topics.by_name(requested.name)
    if topic is None:
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)

    first = len(topic.partitions)
    additional = requested.count - first
    _check_count(requested, first)
    if requested.assignments is not None and len(requested.assignments) != additional:
        raise ApiError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            f"Attempted to add {additional} additional partition(s), but only "
            f"{len(requested.assignments)} assignment(s) were specified.",
        )

    partitions = _new_partitions(context, topic, requested, additional)
    elr_enabled = context.image.features.elr_enabled
    return [
        record_of(partition, topic.id, partition_id, context.level, elr_enabled)
        for partition_id, partition in enumerate(partitions, first)
    ]


def _count_new_partitions(context: ControllerContext, requested: CreatePartitionsTopic) -> int:
    topic = context.image.topics.by_name(requested.name)
    return 0 if topic is None else max(0, requested.count - len(topic.partitions))


def _check_count(requested: CreatePartitionsTopic, current_count: int) -> None:
    if requested.count == current_count:
        raise ApiError(ErrorCode.INVALID_PARTITIONS, f"Topic already has {current_count} partition(s).")
    if requested.count < current_count:
        raise ApiError(
            ErrorCode.INVALID_PARTITIONS,
            f"The topic {requested.name} currently has {current_count} partition(s); {requested.count} "
            "would not be an increase.",
        )


def _new_partitions(
    context: ControllerContext, topic: Topic, requested: CreatePartitionsTopic, additional: int
) -> list[PartitionRegistration]:
    """Return the new partitions, with the same replication factor as the topic's first partition."""
    first = len(topic.partitions)
    replication_factor = len(topic.partitions[0].replicas)
    if requested.assignments is None:
        return placed_partitions(context, additional, replication_factor)
    return [
        manual_partition(context, assignment.broker_ids, partition_id, replication_factor)
        for partition_id, assignment in enumerate(requested.assignments, first)
    ]


def _error_result(name: str, error: ApiError) -> CreatePartitionsTopicResult:
    return CreatePartitionsTopicResult(name=name, error_code=error.code, error_message=message_of(error))
