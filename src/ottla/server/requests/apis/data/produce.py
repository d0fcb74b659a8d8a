"""Produce (key 0): append one batch to each partition in the request.

Versions: v3 is the first to carry format 2 batches. Version 8 adds per-record errors (KIP-467), v9 the
flexible encoding, and v10 the current leader (KIP-951). From v12, the broker adds partitions to transactions
itself (KIP-890), and v13 identifies topics by id (KIP-516).

Errors, per partition: any error from the log; INVALID_REQUIRED_ACKS, NOT_LEADER_OR_FOLLOWER,
UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID, NOT_ENOUGH_REPLICAS, REQUEST_TIMED_OUT; INVALID_TOPIC_EXCEPTION
for internal topics; INVALID_RECORD for anything other than a single format 2 batch;
UNSUPPORTED_COMPRESSION_TYPE for zstd before v7; INVALID_TXN_STATE, TRANSACTION_ABORTABLE,
INVALID_PRODUCER_EPOCH or INVALID_PRODUCER_ID_MAPPING for batches that aren't part of a transaction.
KAFKA_STORAGE_ERROR can also mean that the replicas' disks are almost full.

Errors, for the whole request: CORRUPT_MESSAGE if the bytes can't be parsed as batches;
TRANSACTIONAL_ID_AUTHORIZATION_FAILED for a transactional batch without a transactional id; INVALID_REQUEST if
a partition is listed twice. With acks=0, any error closes the connection.

Permissions: WRITE on the topics, and on the transactional id for transactional batches.
"""

from collections.abc import Mapping
from functools import partial
from typing import Final

from ottla.protocol.authorization import Operation, Resource, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Offset, ProducerIdAndEpoch, TopicPartition
from ottla.protocol.records.batch import read_header
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.records.work import WithJobs
from ottla.protocol.topics import is_internal
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.protocol.wire.messages.produce_response import (
    BatchIndexAndErrorMessage,
    PartitionProduceResponse,
    ProduceResponse,
    TopicProduceResponse,
)
from ottla.protocol.wire.primitives import ProtocolError
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.partition_log import Appended, Origin
from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds
from ottla.server.core.state_machine.now import Now
from ottla.server.network.connection import Connection
from ottla.server.network.pause_reasons import PauseReason
from ottla.server.requests.context import RequestContext
from ottla.server.requests.data.checked_ahead import PrevalidationResults, check_ahead
from ottla.server.requests.data.current_leader import add_leaders
from ottla.server.requests.data.offloading import respond_after_jobs
from ottla.server.requests.data.produced_batch import (
    BatchRefused,
    extract_single_batch,
    is_cheap,
    is_transactional,
)
from ottla.server.requests.fast.repeated_produce import remember
from ottla.server.requests.transactional_writes import overtakes_first_batch, write_when_verified
from ottla.server.runtime.partitions.partition import ALL_IN_SYNC, Partition, wait_until_committed

__all__ = ["produce", "remember"]

_ADMIN_CLIENT: Final = "__admin_client"
_BEFORE_VALIDATION: Final = frozenset(
    {ErrorCode.CORRUPT_MESSAGE, ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE}
)
"""Errors for which the response does not contain the log start offset."""
_VERIFICATION_RETRIABLE: Final = frozenset(
    {
        ErrorCode.NETWORK_EXCEPTION,
        ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode.COORDINATOR_NOT_AVAILABLE,
        ErrorCode.NOT_COORDINATOR,
        ErrorCode.CONCURRENT_TRANSACTIONS,
    }
)
_ABORTABLE_FROM: Final = 11
_ADDED_BY_BROKER_FROM: Final = 12
_TOPIC_IDS_FROM: Final = 13
_Result = ProduceResponse | Deferred[ProduceResponse | None] | None
_Waiting = tuple[PartitionProduceResponse, Deferred[ErrorCode]]


def produce(request: ProduceRequest, context: RequestContext) -> _Result:
    refusal = _validate(request, context)
    if refusal is not None:
        return _error_response(request, context, *refusal)

    if is_cheap(request):
        return _verify_and_append(request, context, None)
    return respond_after_jobs(_check_and_append(request, context), context, lambda: _keep_records(request))


def _check_and_append(request: ProduceRequest, context: RequestContext) -> WithJobs[_Result]:
    """Check the records, verify the transaction, and append.

    The records are checked first because that can take a long time, during which a transaction that had
    already been verified could end.
    """
    checked = yield from check_ahead(request, context)
    return _verify_and_append(request, context, checked)


def _verify_and_append(
    request: ProduceRequest, context: RequestContext, checked: PrevalidationResults | None
) -> _Result:
    # `_validate` has already rejected transactional batches without a transactional id.
    if request.transactional_id is None or (producer := _transactional_producer(request)) is None:
        return _append_all(request, context, {}, checked)

    partitions = _transactional_partitions(request, context)
    return write_when_verified(
        request.transactional_id,
        producer,
        partitions,
        lambda refused: _append_all(
            request, context, {**refused, **_newly_led(request, context, partitions)}, checked
        ),
        partial(_keep_records, request),
        context,
        add=context.version >= _ADDED_BY_BROKER_FROM,
    )


def _newly_led(
    request: ProduceRequest, context: RequestContext, verified: list[Partition]
) -> dict[TopicPartition, ErrorCode]:
    """Return an error for each partition that this broker started to lead during the verification."""
    return {
        partition.topic_partition: ErrorCode.NOT_LEADER_OR_FOLLOWER
        for partition in _transactional_partitions(request, context)
        if partition not in verified
    }


def _append_all(
    request: ProduceRequest,
    context: RequestContext,
    unverified: Mapping[TopicPartition, ErrorCode],
    checked: PrevalidationResults | None,
) -> _Result:
    """Append every batch, except those for `unverified` partitions, which aren't in the transaction."""
    waiting: list[_Waiting] = []
    response = ProduceResponse(
        responses=[
            _append_topic(request, topic, context, unverified, checked, waiting)
            for topic in request.topic_data
        ]
    )

    if request.acks == 0:
        _close_on_error(response, context)
        if waiting:
            _pause_until_flushed(context.connection, waiting)
        return None

    if not waiting:
        return _add_leaders(response, context)
    return gather_deferreds([deferred for _, deferred in waiting]).then(
        lambda errors: _add_leaders(_set_commit_errors(response, waiting, errors), context)
    )


def _pause_until_flushed(connection: Connection, waiting: list[_Waiting]) -> None:
    """Apply backpressure to a producer with acks=0, which has no response that could be delayed."""
    connection.pause(PauseReason.FLUSH)
    flushed = gather_deferreds([deferred for _, deferred in waiting])
    flushed.on_result(lambda _: connection.resume(PauseReason.FLUSH))


def _append_topic(
    request: ProduceRequest,
    topic: TopicProduceData,
    context: RequestContext,
    unverified: Mapping[TopicPartition, ErrorCode],
    checked: PrevalidationResults | None,
    waiting: list[_Waiting],
) -> TopicProduceResponse:
    references = len(topic.partition_data)
    is_unnamed = context.version >= _TOPIC_IDS_FROM and topic.topic_id == ZERO
    if not is_unnamed and context.authorize_topic(
        Operation.WRITE, topic.name, topic.topic_id, references=references
    ):
        responses = [
            _append(request, topic, data, context, unverified, checked, waiting)
            for data in topic.partition_data
        ]
    else:
        error = ErrorCode.UNKNOWN_TOPIC_ID if is_unnamed else ErrorCode.TOPIC_AUTHORIZATION_FAILED
        responses = [_error_result(data.index, error, None) for data in topic.partition_data]
    return TopicProduceResponse(name=topic.name, topic_id=topic.topic_id, partition_responses=responses)


def _append(
    request: ProduceRequest,
    topic: TopicProduceData,
    data: PartitionProduceData,
    context: RequestContext,
    unverified: Mapping[TopicPartition, ErrorCode],
    checked: PrevalidationResults | None,
    waiting: list[_Waiting],
) -> PartitionProduceResponse:
    partition, error = context.broker.partitions.find_leader(topic.name, topic.topic_id, data.index)
    if partition is None:
        return _error_result(data.index, error, None)

    try:
        records = extract_single_batch(data.records, context.version)
    except BatchRefused as invalid:
        return _error_result(data.index, invalid.error, None)
    if request.acks not in (-1, 0, 1):
        return PartitionProduceResponse(
            index=data.index,
            error_code=ErrorCode.INVALID_REQUIRED_ACKS,
            base_offset=-1,
            log_append_time_ms=-1,
        )

    is_unknown_producer = unverified.get(partition.topic_partition) is ErrorCode.INVALID_PRODUCER_ID_MAPPING
    overtakes = (
        request.transactional_id is not None
        and not is_unknown_producer
        and overtakes_first_batch(
            read_header(records), partition, context, starts_at_zero=context.version >= _ADDED_BY_BROKER_FROM
        )
    )
    if overtakes or partition.topic_partition in unverified:
        error = unverified.get(partition.topic_partition, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
        return _error_result(data.index, *_unverified_error(error, context.version))
    if is_internal(partition.topic_partition.topic) and context.client_id != _ADMIN_CLIENT:
        return _error_result(data.index, ErrorCode.INVALID_TOPIC_EXCEPTION, None)

    now = context.now if checked is None else context.clock.now()
    try:
        header = None if checked is None else checked.header_of(data)
        appended = partition.append(records, now, Origin.CLIENT, request.acks, header=header)
    except AppendRefused as refused:
        # As in Kafka, an oversized or corrupt batch doesn't count as a failed produce for the topic.
        partition.traffic.produces += 1
        partition.traffic.failed_produces += refused.error not in _BEFORE_VALIDATION
        _note_refusal(refused, records, partition=partition, now=now)
        return _refused_by_log(data.index, partition, refused)
    except OSError:
        return _error_result(data.index, ErrorCode.KAFKA_STORAGE_ERROR, None)

    response = _success_result(data.index, appended)
    if request.acks == ALL_IN_SYNC:
        end = Offset(appended.last_offset + 1)
        deferred = wait_until_committed(partition, end, context.now.mono_ms + request.timeout_ms, now)
    else:
        deferred = partition.wait_flushed() if partition.log.must_flush else None
    if deferred is not None:
        waiting.append((response, deferred))
    return response


def _note_refusal(refused: AppendRefused, batch: Buffer, *, partition: Partition, now: Now) -> None:
    """Record a new producer's batch that was rejected for lack of disk space.

    This stops the producer's later batches from overtaking the rejected batch.
    """
    if refused.error is not ErrorCode.KAFKA_STORAGE_ERROR:
        return

    header = read_header(batch)
    is_idempotent = header.has_producer and header.base_sequence >= 0
    if is_idempotent and partition.log.producer(header.producer_id) is None:
        partition.log.record_first_attempt(header, now)


def _add_leaders(response: ProduceResponse, context: RequestContext) -> ProduceResponse:
    """Add the current leader to the errors for partitions that this broker doesn't lead."""
    for topic in response.responses:
        for partition in topic.partition_responses:
            if partition.error_code:
                return add_leaders(response, context)
    return response


def _success_result(index: int, appended: Appended) -> PartitionProduceResponse:
    return PartitionProduceResponse(
        index=index,
        base_offset=appended.first_offset,
        log_append_time_ms=appended.log_append_time,
        log_start_offset=appended.log_start_offset,
    )


def _error_result(index: int, error: ErrorCode, message: str | None) -> PartitionProduceResponse:
    return PartitionProduceResponse(
        index=index,
        error_code=error,
        base_offset=-1,
        log_append_time_ms=-1,
        log_start_offset=-1,
        error_message=message,
    )


def _refused_by_log(index: int, partition: Partition, refused: AppendRefused) -> PartitionProduceResponse:
    response = _error_result(index, refused.error, refused.client_message)
    if refused.error not in _BEFORE_VALIDATION:
        response.log_start_offset = partition.log.log_start_offset
    response.record_errors = [
        BatchIndexAndErrorMessage(batch_index=batch_index, batch_index_error_message=message)
        for batch_index, message in refused.record_errors
    ]
    return response


def _set_commit_errors(
    response: ProduceResponse, waiting: list[_Waiting], errors: list[ErrorCode]
) -> ProduceResponse:
    for (result, _), error in zip(waiting, errors, strict=True):
        if error is not ErrorCode.NONE:
            result.error_code = error
            result.base_offset = -1
            result.log_append_time_ms = result.log_start_offset = -1
    return response


def _validate(request: ProduceRequest, context: RequestContext) -> tuple[ErrorCode, str | None] | None:
    """Return the error code and message if the whole request must be rejected, or None."""
    batches = [data.records for topic in request.topic_data for data in topic.partition_data]
    if len(batches) > 1 and _count_partitions(request) < len(batches):
        return ErrorCode.INVALID_REQUEST, "The request contains a duplicate partition."

    try:
        transactional = any(records and is_transactional(records) for records in batches)
    except CorruptBatch as error:
        return ErrorCode.CORRUPT_MESSAGE, str(error)
    if transactional and not _may_write(request.transactional_id, context):
        return ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, None
    return None


def _count_partitions(request: ProduceRequest) -> int:
    topics = request.topic_data
    return len(
        {(topic.name, topic.topic_id, data.index) for topic in topics for data in topic.partition_data}
    )


def _transactional_producer(request: ProduceRequest) -> ProducerIdAndEpoch | None:
    """Return the producer that wrote the transactional batches, or None if there aren't any."""
    for topic in request.topic_data:
        for data in topic.partition_data:
            if data.records and is_transactional(data.records):
                header = read_header(data.records)
                return ProducerIdAndEpoch(header.producer_id, header.producer_epoch)
    return None


def _transactional_partitions(request: ProduceRequest, context: RequestContext) -> list[Partition]:
    """Return the partitions that the request has transactional batches for.

    A partition is only included if this broker leads it and the client may write to it.
    """
    leaders = [
        context.broker.partitions.find_leader(topic.name, topic.topic_id, data.index)[0]
        for topic in request.topic_data
        if context.authorize_topic(Operation.WRITE, topic.name, topic.topic_id)
        for data in topic.partition_data
        if data.records and is_transactional(data.records)
    ]
    return [partition for partition in leaders if partition is not None]


def _keep_records(request: ProduceRequest) -> None:
    """Copy the batches out of the receive buffer, because they will be appended later."""
    for topic in request.topic_data:
        for data in topic.partition_data:
            data.records = None if data.records is None else bytearray(data.records)


def _unverified_error(error: ErrorCode, version: int) -> tuple[ErrorCode, str | None]:
    """Translate a transaction verification error to an error code and message that producers can handle."""
    if error in _VERIFICATION_RETRIABLE:
        # Use an error that producers retry without refreshing their metadata.
        return (
            ErrorCode.NOT_ENOUGH_REPLICAS,
            "Unable to verify the partition has been added to the transaction. "
            f"Underlying error: {error.name}",
        )
    if error is ErrorCode.PRODUCER_FENCED:
        return ErrorCode.INVALID_PRODUCER_EPOCH, None
    if error is ErrorCode.TRANSACTION_ABORTABLE and version < _ABORTABLE_FROM:
        return ErrorCode.INVALID_TXN_STATE, None
    return error, None


def _may_write(transactional_id: str | None, context: RequestContext) -> bool:
    return transactional_id is not None and context.authorize(
        Operation.WRITE, Resource(ResourceType.TRANSACTIONAL_ID, transactional_id)
    )


def _error_response(
    request: ProduceRequest, context: RequestContext, error: ErrorCode, message: str | None
) -> ProduceResponse:
    response = ProduceResponse(
        responses=[
            TopicProduceResponse(
                name=topic.name,
                topic_id=topic.topic_id,
                partition_responses=[
                    _error_result(data.index, error, message) for data in topic.partition_data
                ],
            )
            for topic in request.topic_data
        ]
    )
    if request.acks == 0:
        _close_on_error(response, context)
    return response


def _close_on_error(response: ProduceResponse, context: RequestContext) -> None:
    """Close the connection if any partition failed, since acks=0 leaves no other way to report it."""
    for topic in response.responses:
        for partition in topic.partition_responses:
            if partition.error_code:
                raise ProtocolError(
                    f"Closing connection due to error during produce request with acks=0: topic "
                    f"{topic.name or context.topic_name(topic.topic_id)}, "
                    f"partition {partition.index}, {ErrorCode(partition.error_code).name}"
                )
