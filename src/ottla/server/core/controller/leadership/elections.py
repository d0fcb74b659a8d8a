"""ElectLeaders (43): run preferred or unclean leader elections (KIP-460)."""

from typing import NamedTuple

from ottla.protocol.election_type import ElectionType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.elect_leaders_request import ElectLeadersRequest
from ottla.protocol.wire.messages.elect_leaders_response import (
    ElectLeadersResponse,
    PartitionResult,
    ReplicaElectionResult,
)
from ottla.server.core.controller.context import ControllerContext, check_record_limit, message_of
from ottla.server.core.controller.leadership.leadership import partition_change_builder
from ottla.server.core.controller.leadership.partition_change import Election
from ottla.server.core.metadata.partitions import NO_LEADER
from ottla.server.core.metadata.record import MetadataRecord


class ElectLeaders(NamedTuple):
    """Elect leaders of the given partitions, or of all partitions that need an election."""

    request: ElectLeadersRequest
    version: int = 1
    """The request version. A version 0 response has no top-level error code."""

    def decide(self, context: ControllerContext) -> ElectLeadersResponse:
        try:
            type_ = ElectionType(self.request.election_type)
        except ValueError:
            raise ApiError(
                ErrorCode.INVALID_REQUEST, f"Unknown election type {self.request.election_type}"
            ) from None

        records: list[MetadataRecord] = []
        results = []
        for name, partition_ids in self._requested_partitions(context):
            outcomes = [
                _try_to_elect(context, name, partition_id, type_, records) for partition_id in partition_ids
            ]
            if self.request.topic_partitions is None:
                outcomes = [
                    outcome for outcome in outcomes if outcome.error_code != ErrorCode.ELECTION_NOT_NEEDED
                ]
            results.append(ReplicaElectionResult(topic=name, partition_result=outcomes))

        context.write(*check_record_limit(records))
        return ElectLeadersResponse(replica_election_results=results)

    def refused(self, error: ApiError) -> ElectLeadersResponse:
        return ElectLeadersResponse(
            error_code=error.code if self.version else ErrorCode.NONE,
            replica_election_results=[
                ReplicaElectionResult(
                    topic=topic.topic,
                    partition_result=[
                        PartitionResult(
                            partition_id=partition_id, error_code=error.code, error_message=message_of(error)
                        )
                        for partition_id in topic.partitions
                    ],
                )
                for topic in self.request.topic_partitions or ()
            ],
        )

    def _requested_partitions(self, context: ControllerContext) -> list[tuple[str, list[int]]]:
        if self.request.topic_partitions is not None:
            return [(topic.topic, topic.partitions) for topic in self.request.topic_partitions]
        return [
            (topic.name, [partition_id for partition_id, _ in topic.sorted_partitions()])
            for topic in context.image.topics.sorted_by_name()
        ]


def _try_to_elect(
    context: ControllerContext,
    name: str,
    partition_id: int,
    type_: ElectionType,
    records: list[MetadataRecord],
) -> PartitionResult:
    try:
        records.append(_elect(context, name, partition_id, type_))
    except ApiError as refusal:
        return _result(partition_id, refusal)
    return PartitionResult(partition_id=partition_id, error_message=None)


def _elect(context: ControllerContext, name: str, partition_id: int, type_: ElectionType) -> MetadataRecord:
    topic = context.image.topics.by_name(name)
    if topic is None:
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"No such topic as {name}")
    partition = topic.partitions.get(partition_id)
    if partition is None:
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"No such partition as {name}-{partition_id}")

    preferred = type_ is ElectionType.PREFERRED
    if (partition.leader == partition.preferred_leader) if preferred else (partition.leader != NO_LEADER):
        raise ApiError(ErrorCode.ELECTION_NOT_NEEDED)

    change = partition_change_builder(context, topic, partition_id)
    change.election = Election.PREFERRED if preferred else Election.UNCLEAN
    record = change.build()
    if record is None:
        raise ApiError(
            ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE
            if preferred
            else ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE
        )
    return record


def _result(partition_id: int, error: ApiError) -> PartitionResult:
    return PartitionResult(
        partition_id=partition_id, error_code=error.code, error_message=error.message or error.code.text
    )
