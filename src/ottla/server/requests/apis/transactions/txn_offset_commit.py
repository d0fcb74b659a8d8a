"""TxnOffsetCommit (key 28): commit a group's offsets as part of a transaction (KIP-98).

Versions: v2 adds leader epochs, and v3 adds the member and its generation (KIP-447) and the flexible
encoding. Version 4 may return TRANSACTION_ABORTABLE. From v5, the broker adds the offsets to the transaction
itself (KIP-890). Version 6 identifies topics by id, and may return STALE_MEMBER_EPOCH or GROUP_ID_NOT_FOUND.

Errors, per partition: TRANSACTIONAL_ID_AUTHORIZATION_FAILED, GROUP_AUTHORIZATION_FAILED,
TOPIC_AUTHORIZATION_FAILED, UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID, OFFSET_METADATA_TOO_LARGE,
UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, ILLEGAL_GENERATION, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE,
TRANSACTION_ABORTABLE, COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR.
"""

from ottla.protocol.authorization import Operation, Resource, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.protocol.topics import GROUP_METADATA_TOPIC
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.txn_offset_commit_request import TxnOffsetCommitRequest
from ottla.protocol.wire.messages.txn_offset_commit_response import (
    TxnOffsetCommitResponse,
    TxnOffsetCommitResponsePartition,
    TxnOffsetCommitResponseTopic,
)
from ottla.server.core.groups.offsets.commit import CommitOffsets
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.requests import transactional_writes
from ottla.server.requests.context import RequestContext
from ottla.server.requests.offset_commits import OffsetCommits, ResponseTypes, topic_error_response

_LOAD_IN_PROGRESS_FROM = 2
_ABORTABLE_FROM = 4
_ADDED_BY_BROKER_FROM = 5
_TOPIC_IDS_FROM = 6
_MEMBER_ERRORS_FROM = 6
_MEMBER_ERRORS = (ErrorCode.STALE_MEMBER_EPOCH, ErrorCode.GROUP_ID_NOT_FOUND)
_TYPES = ResponseTypes(TxnOffsetCommitResponseTopic, TxnOffsetCommitResponsePartition)
_Errors = tuple[ErrorCode, ...] | CommandRefused


def txn_offset_commit(
    request: TxnOffsetCommitRequest, context: RequestContext
) -> TxnOffsetCommitResponse | Deferred[TxnOffsetCommitResponse]:
    refusal = _find_error(request, context)
    if refusal is not None:
        return TxnOffsetCommitResponse(
            topics=[topic_error_response(topic, _TYPES, refusal) for topic in request.topics]
        )

    version = context.version
    commits = OffsetCommits(request.topics, _TYPES, context, by_id=version >= _TOPIC_IDS_FROM)
    response = TxnOffsetCommitResponse(topics=commits.topics)
    if not commits.accepted:
        return response

    def respond(errors: _Errors) -> TxnOffsetCommitResponse:
        commits.fill(_translate(errors, version))
        return response

    errors = _commit(request, commits, context)
    return errors.then(respond) if isinstance(errors, Deferred) else respond(errors)


def _find_error(request: TxnOffsetCommitRequest, context: RequestContext) -> ErrorCode | None:
    """Return an error that applies to every partition, or None."""
    transactional_id = Resource(ResourceType.TRANSACTIONAL_ID, request.transactional_id)
    if not context.authorize(Operation.WRITE, transactional_id):
        return ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    if not context.authorize_group(Operation.READ, request.group_id):
        return ErrorCode.GROUP_AUTHORIZATION_FAILED
    return None


def _commit(
    request: TxnOffsetCommitRequest, commits: OffsetCommits, context: RequestContext
) -> _Errors | Deferred[_Errors]:
    """Submit the commits to the group coordinator, once the transaction includes the group's offsets."""
    groups = context.broker.groups
    producer = ProducerIdAndEpoch(request.producer_id, request.producer_epoch)
    index = groups.partition_for(request.group_id)
    partition = None
    if index is not None:
        partition, _ = context.broker.partitions.find_leader(GROUP_METADATA_TOPIC, ZERO, index)
    if index is None or partition is None:
        return CommandRefused(ErrorCode.NOT_COORDINATOR)

    command = CommitOffsets(
        request.group_id,
        request.generation_id_or_member_epoch,
        request.member_id,
        request.group_instance_id,
        retention_ms=-1,
        offsets=commits.accepted,
        version=context.version,
        producer=producer,
    )

    def write(refused: transactional_writes.PartitionErrors) -> Deferred[_Errors]:
        error = refused.get(TopicPartition(GROUP_METADATA_TOPIC, index))
        return (
            groups.submit_unbatched(index, command)
            if error is None
            else settled_deferred(CommandRefused(error))
        )

    return transactional_writes.write_when_verified(
        request.transactional_id,
        producer,
        [partition],
        write,
        lambda: None,
        context,
        add=context.version >= _ADDED_BY_BROKER_FROM,
    )


def _translate(errors: _Errors, version: int) -> _Errors:
    """Replace errors that clients of this version can't handle."""
    if not isinstance(errors, CommandRefused):
        return errors

    error = errors.error
    if error is ErrorCode.PRODUCER_FENCED:
        error = ErrorCode.INVALID_PRODUCER_EPOCH
    elif error is ErrorCode.TRANSACTION_ABORTABLE and version < _ABORTABLE_FROM:
        error = ErrorCode.INVALID_TXN_STATE
    elif error in _MEMBER_ERRORS and version < _MEMBER_ERRORS_FROM:
        error = ErrorCode.ILLEGAL_GENERATION
    elif error is ErrorCode.NETWORK_EXCEPTION:
        error = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS  # clients retry this without a FindCoordinator

    if error is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS and version < _LOAD_IN_PROGRESS_FROM:
        error = ErrorCode.COORDINATOR_NOT_AVAILABLE
    return CommandRefused(error)
