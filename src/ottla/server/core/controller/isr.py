"""AlterPartition (56): apply the ISR changes that leaders propose (KIP-497, KIP-841, KIP-903)."""

from collections.abc import Sequence
from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages import alter_partition_response as response
from ottla.protocol.wire.messages.alter_partition_request import (
    AlterPartitionRequest,
    BrokerState,
    PartitionData,
)
from ottla.protocol.wire.messages.partition_change_record import PartitionChangeRecord
from ottla.server.core.controller.brokers.heartbeats import registered
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.controller.leadership.leadership import partition_change_builder
from ottla.server.core.controller.leadership.partition_change import Election
from ottla.server.core.controller.topic_configs import unclean_election_enabled
from ottla.server.core.metadata.partitions import (
    NO_LEADER_CHANGE,
    LeaderRecoveryState,
    PartitionRegistration,
    merged,
)
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.metadata.topics import Topic

_ANY_EPOCH = -1


class AlterPartition(NamedTuple):
    """Apply a leader's proposed ISR changes. `version` is the request's API version."""

    request: AlterPartitionRequest
    version: int

    def decide(self, context: ControllerContext) -> response.AlterPartitionResponse:
        if self.request.topics:
            registered(context, self.request.broker_id, self.request.broker_epoch)

        records: list[MetadataRecord] = []
        topics = [
            response.TopicData(
                topic_id=requested.topic_id,
                partitions=[
                    self._alter(context, context.image.topics.by_id(requested.topic_id), proposal, records)
                    for proposal in requested.partitions
                ],
            )
            for requested in self.request.topics
        ]
        context.write(*records)
        return response.AlterPartitionResponse(topics=topics)

    def refused(self, error: ApiError) -> response.AlterPartitionResponse:
        return response.AlterPartitionResponse(error_code=error.code)

    def _alter(
        self,
        context: ControllerContext,
        topic: Topic | None,
        proposal: PartitionData,
        records: list[MetadataRecord],
    ) -> response.PartitionData:
        partition_id = proposal.partition_index
        if topic is None:
            return _error_result(partition_id, ErrorCode.UNKNOWN_TOPIC_ID)

        isr = self._proposed_isr(proposal)
        refusal = _find_error(
            context, self.request.broker_id, topic.partitions.get(partition_id), proposal, isr
        )
        if refusal is not None:
            return _error_result(partition_id, refusal)

        partition = topic.partitions[partition_id]
        record = _change(context, topic, proposal, isr)
        if record is not None:
            records.append(record)
            change = record.message
            assert isinstance(change, PartitionChangeRecord), "the builder returns no other records"
            partition = merged(partition, change)
            if change.leader not in (NO_LEADER_CHANGE, self.request.broker_id):
                # The new ISR completed a reassignment, and leadership has moved to another broker.
                return _error_result(partition_id, ErrorCode.NEW_LEADER_ELECTED)

        return response.PartitionData(
            partition_index=partition_id,
            leader_id=partition.leader,
            leader_epoch=partition.leader_epoch,
            isr=list(partition.isr),
            leader_recovery_state=partition.leader_recovery_state,
            partition_epoch=partition.partition_epoch,
        )

    def _proposed_isr(self, proposal: PartitionData) -> Sequence[BrokerState]:
        if self.version >= 3:
            return proposal.new_isr_with_epochs
        return [BrokerState(broker_id=broker_id, broker_epoch=_ANY_EPOCH) for broker_id in proposal.new_isr]


def _change(
    context: ControllerContext, topic: Topic, proposal: PartitionData, isr: Sequence[BrokerState]
) -> MetadataRecord | None:
    change = partition_change_builder(context, topic, proposal.partition_index)
    if unclean_election_enabled(context, topic.name):
        change.election = Election.UNCLEAN
    change.isr = tuple(member.broker_id for member in isr)
    change.recovery_state = LeaderRecoveryState(proposal.leader_recovery_state)
    return change.build()


def _find_error(
    context: ControllerContext,
    sender: int,
    partition: PartitionRegistration | None,
    proposal: PartitionData,
    isr: Sequence[BrokerState],
) -> ErrorCode | None:
    """Validate a proposal. Return an error code, or None if the proposal is acceptable."""
    if partition is None:
        return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    refusal = _find_stale_error(sender, partition, proposal)
    if refusal is not None:
        return refusal

    members = [member.broker_id for member in isr]
    recovering = proposal.leader_recovery_state == LeaderRecoveryState.RECOVERING
    if (
        len(set(members)) != len(members)
        or not set(members) <= set(partition.replicas)
        or partition.leader not in members
        or proposal.leader_recovery_state not in tuple(LeaderRecoveryState)
        or (recovering and len(members) > 1)
        or (recovering and partition.leader_recovery_state == LeaderRecoveryState.RECOVERED)
    ):
        return ErrorCode.INVALID_REQUEST

    if not all(_is_eligible(context, partition, member) for member in isr):
        return ErrorCode.INELIGIBLE_REPLICA
    return None


def _find_stale_error(
    sender: int, partition: PartitionRegistration, proposal: PartitionData
) -> ErrorCode | None:
    if proposal.leader_epoch > partition.leader_epoch or proposal.partition_epoch > partition.partition_epoch:
        # The leader has newer metadata than this controller, so another controller must be active.
        return ErrorCode.NOT_CONTROLLER
    if proposal.leader_epoch < partition.leader_epoch:
        return ErrorCode.FENCED_LEADER_EPOCH
    if sender != partition.leader:
        return ErrorCode.INVALID_REQUEST
    if proposal.partition_epoch < partition.partition_epoch:
        return ErrorCode.INVALID_UPDATE_VERSION
    return None


def _is_eligible(context: ControllerContext, partition: PartitionRegistration, member: BrokerState) -> bool:
    broker = context.image.brokers.get(member.broker_id)
    is_current = broker is not None and member.broker_epoch in (_ANY_EPOCH, broker.epoch)
    return is_current and context.image.brokers.is_eligible(member.broker_id, partition)


def _error_result(partition_id: int, code: ErrorCode) -> response.PartitionData:
    return response.PartitionData(partition_index=partition_id, error_code=code)
