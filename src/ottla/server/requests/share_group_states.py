"""Initializes and deletes share group state on behalf of group members and administrators."""

from collections.abc import Iterable, Mapping
from typing import Any

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicIdPartition
from ottla.protocol.wire.messages import (
    delete_share_group_state_request,
    initialize_share_group_state_request,
)
from ottla.server.core.metadata.features import SHARE_VERSION
from ottla.server.core.shares.coordinator.delete import DeleteState
from ottla.server.core.shares.coordinator.initialize import InitializeState
from ottla.server.core.shares.partition_key import SharePartitionKey
from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds
from ottla.server.requests.context import RequestContext
from ottla.server.runtime.peers.share_states import ShareCommand

Errors = Mapping[TopicIdPartition, ErrorCode]


def check_administrator(operation: Operation, group_id: str, context: RequestContext) -> None:
    """Raise ApiError, with Kafka's message, if the client may not change the group's offsets."""
    error = ErrorCode.NONE
    if not context.image.features.get(SHARE_VERSION):
        error = ErrorCode.UNSUPPORTED_VERSION
    elif not context.authorize_group(operation, group_id):
        error = ErrorCode.GROUP_AUTHORIZATION_FAILED
    elif not group_id:
        error = ErrorCode.INVALID_GROUP_ID

    if error:
        raise ApiError(error, error.text)


def initialize_states(
    group_id: str, states: Iterable[tuple[TopicIdPartition, int, int]], context: RequestContext
) -> Deferred[Errors]:
    """Set each partition's state epoch and start offset."""

    def initialize(partition: TopicIdPartition, state_epoch: int, start_offset: int) -> InitializeState:
        data = initialize_share_group_state_request.PartitionData(
            partition=partition.partition, state_epoch=state_epoch, start_offset=start_offset
        )
        return InitializeState(SharePartitionKey(group_id, *partition), data)

    return _submit({state[0]: initialize(*state) for state in states}, context)


def delete_states(
    group_id: str, topics: Mapping[bytes, Iterable[int]], context: RequestContext
) -> Deferred[Errors]:
    """Delete the state for the given partitions, which are grouped by topic id."""
    return _submit(
        {
            TopicIdPartition(topic_id, index): DeleteState(
                SharePartitionKey(group_id, topic_id, index),
                delete_share_group_state_request.PartitionData(partition=index),
            )
            for topic_id, indexes in topics.items()
            for index in sorted(indexes)
        },
        context,
    )


def _submit(
    commands: Mapping[TopicIdPartition, ShareCommand[Any]], context: RequestContext
) -> Deferred[Errors]:
    submitted = [context.broker.share_states().submit(command) for command in commands.values()]
    return gather_deferreds(submitted).then(
        lambda results: {
            partition: ErrorCode(result.error_code)
            for partition, result in zip(commands, results, strict=True)
        }
    )
