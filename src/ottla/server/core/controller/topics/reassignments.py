"""AlterPartitionReassignments (45) and ListPartitionReassignments (46): move replicas (KIP-455)."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.alter_partition_reassignments_request import (
    AlterPartitionReassignmentsRequest,
    ReassignablePartition,
)
from ottla.protocol.wire.messages.alter_partition_reassignments_response import (
    AlterPartitionReassignmentsResponse,
    ReassignablePartitionResponse,
    ReassignableTopicResponse,
)
from ottla.protocol.wire.messages.list_partition_reassignments_request import (
    ListPartitionReassignmentsRequest,
)
from ottla.protocol.wire.messages.list_partition_reassignments_response import (
    ListPartitionReassignmentsResponse,
    OngoingPartitionReassignment,
    OngoingTopicReassignment,
)
from ottla.server.core.controller.context import ControllerContext, check_record_limit, message_of
from ottla.server.core.controller.leadership.leadership import partition_change_builder
from ottla.server.core.controller.leadership.partition_change import Election, PartitionChangeBuilder
from ottla.server.core.controller.leadership.partition_search import is_reassigning, partitions_where
from ottla.server.core.controller.leadership.reassignment import reassign, revert_reassignment, without
from ottla.server.core.controller.topic_configs import unclean_election_enabled
from ottla.server.core.controller.topics.assignment import check_manual_assignment
from ottla.server.core.metadata.partitions import PartitionRegistration
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.metadata.topics import Topic


class AlterPartitionReassignments(NamedTuple):
    """Start, change or cancel reassignments. Each partition succeeds or fails independently.

    A null replica list cancels the partition's reassignment.
    """

    request: AlterPartitionReassignmentsRequest

    def decide(self, context: ControllerContext) -> AlterPartitionReassignmentsResponse:
        records: list[MetadataRecord] = []
        topics = [
            ReassignableTopicResponse(
                name=topic.name,
                partitions=[
                    self._alter(context, topic.name, requested, records) for requested in topic.partitions
                ],
            )
            for topic in self.request.topics
        ]
        context.write(*check_record_limit(records))
        return AlterPartitionReassignmentsResponse(
            allow_replication_factor_change=self.request.allow_replication_factor_change,
            error_message=None,
            responses=topics,
        )

    def refused(self, error: ApiError) -> AlterPartitionReassignmentsResponse:
        return AlterPartitionReassignmentsResponse(
            error_code=error.code,
            error_message=message_of(error),
            responses=[
                ReassignableTopicResponse(
                    name=topic.name,
                    partitions=[_error_result(requested, error) for requested in topic.partitions],
                )
                for topic in self.request.topics
            ],
        )

    def _alter(
        self,
        context: ControllerContext,
        name: str,
        requested: ReassignablePartition,
        records: list[MetadataRecord],
    ) -> ReassignablePartitionResponse:
        try:
            record = self._change(context, name, requested).build()
        except ApiError as refusal:
            return _error_result(requested, refusal)

        if record is not None:
            records.append(record)
        return ReassignablePartitionResponse(partition_index=requested.partition_index, error_message=None)

    def _change(
        self, context: ControllerContext, name: str, requested: ReassignablePartition
    ) -> PartitionChangeBuilder:
        topic = context.image.topics.by_name(name)
        if topic is None:
            raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"Unable to find a topic named {name}.")
        partition = topic.partitions.get(requested.partition_index)
        if partition is None:
            raise ApiError(
                ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
                f"Unable to find partition {name}:{requested.partition_index}.",
            )

        if requested.replicas is None:
            return _cancel(context, topic, requested.partition_index, partition)

        check_manual_assignment(context, requested.replicas, None)
        if not self.request.allow_replication_factor_change:
            _check_replication_factor(partition, requested.replicas)

        move = reassign(partition.replicas, tuple(requested.replicas))
        change = partition_change_builder(context, topic, requested.partition_index)
        change.replicas = move.replicas
        # If the new target has no replicas to add (or none to remove), Kafka keeps that list from the ongoing
        # reassignment. We do the same, but drop entries that contradict the new target, because they would
        # prevent the reassignment from completing.
        change.removing = move.removing or without(change.removing, tuple(requested.replicas))
        change.adding = move.adding or without(change.adding, move.removing)
        return change


class ListPartitionReassignments(NamedTuple):
    """List the ongoing reassignments, either for the given partitions or for all of them."""

    request: ListPartitionReassignmentsRequest

    def decide(self, context: ControllerContext) -> ListPartitionReassignmentsResponse:
        described = [
            _describe_ongoing(topic, partition_ids) for topic, partition_ids in self._requested(context)
        ]
        return ListPartitionReassignmentsResponse(
            error_message=None, topics=[topic for topic in described if topic.partitions]
        )

    def refused(self, error: ApiError) -> ListPartitionReassignmentsResponse:
        return ListPartitionReassignmentsResponse(
            error_code=error.code,
            error_message=message_of(error),
            topics=[
                OngoingTopicReassignment(
                    name=topic.name,
                    partitions=[
                        OngoingPartitionReassignment(partition_index=index)
                        for index in topic.partition_indexes
                    ],
                )
                for topic in self.request.topics or ()
            ],
        )

    def _requested(self, context: ControllerContext) -> list[tuple[Topic, list[int]]]:
        topics = context.image.topics
        if self.request.topics is not None:
            named = ((topics.by_name(topic.name), topic.partition_indexes) for topic in self.request.topics)
            return [(topic, partition_ids) for topic, partition_ids in named if topic is not None]

        moving: dict[str, list[int]] = {}
        for key in partitions_where(context.image, is_reassigning):
            moving.setdefault(topics.topics[key.topic_id].name, []).append(key.partition_id)
        return [(topics.topics[topics.ids[name]], moving[name]) for name in sorted(moving)]


def _cancel(
    context: ControllerContext, topic: Topic, partition_id: int, partition: PartitionRegistration
) -> PartitionChangeBuilder:
    if not partition.is_reassigning:
        raise ApiError(ErrorCode.NO_REASSIGNMENT_IN_PROGRESS)
    reverted = revert_reassignment(partition)
    unclean = unclean_election_enabled(context, topic.name)
    if reverted.unclean and not unclean:
        raise ApiError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            f"Unable to revert partition assignment for {topic.name}:{partition_id} because it would require "
            "an unclean leader election.",
        )

    change = partition_change_builder(context, topic, partition_id)
    if unclean:
        change.election = Election.UNCLEAN
    change.isr = reverted.isr
    change.replicas = reverted.replicas
    change.removing = change.adding = ()
    return change


def _check_replication_factor(partition: PartitionRegistration, target: list[int]) -> None:
    """Raise ApiError if `target` changes the replication factor (KIP-860).

    During a reassignment, `target` is compared with the replicas that the partition will have afterwards.
    """
    staying = {*partition.replicas, *partition.adding_replicas} - set(partition.removing_replicas)
    if len(staying) != len(target):
        raise ApiError(
            ErrorCode.INVALID_REPLICATION_FACTOR,
            f"The replication factor is changed from {len(staying)} to {len(target)}",
        )


def _describe_ongoing(topic: Topic, partition_ids: list[int]) -> OngoingTopicReassignment:
    ongoing = OngoingTopicReassignment(name=topic.name)
    for partition_id in partition_ids:
        partition = topic.partitions.get(partition_id)
        if partition is not None and partition.is_reassigning:
            ongoing.partitions.append(
                OngoingPartitionReassignment(
                    partition_index=partition_id,
                    replicas=list(partition.replicas),
                    adding_replicas=list(partition.adding_replicas),
                    removing_replicas=list(partition.removing_replicas),
                )
            )
    return ongoing


def _error_result(requested: ReassignablePartition, error: ApiError) -> ReassignablePartitionResponse:
    return ReassignablePartitionResponse(
        partition_index=requested.partition_index, error_code=error.code, error_message=message_of(error)
    )
