"""WriteTxnMarkers (key 27): write commit or abort markers to this broker's partitions (KIP-98).

Versions: v1 adds the flexible encoding. Version 2 adds the transaction version, which determines how epochs
are checked (KIP-1228).

Errors, per partition: UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER, NOT_ENOUGH_REPLICAS,
INVALID_PRODUCER_EPOCH, TRANSACTION_COORDINATOR_FENCED, KAFKA_STORAGE_ERROR, REQUEST_TIMED_OUT.

Each marker is a separate write. Combining a partition's markers would need a second way to write them, and
doesn't increase the commit rate.
"""

from ottla.protocol.authorization import CLUSTER, Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.protocol.wire.messages.write_txn_markers_request import WritableTxnMarker, WriteTxnMarkersRequest
from ottla.protocol.wire.messages.write_txn_markers_response import (
    WritableTxnMarkerPartitionResult,
    WritableTxnMarkerResult,
    WritableTxnMarkerTopicResult,
    WriteTxnMarkersResponse,
)
from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds, settled_deferred
from ottla.server.core.state_machine.transaction_marker import TransactionMarker
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permission_log import TRACE


def write_txn_markers(
    request: WriteTxnMarkersRequest, context: RequestContext
) -> Deferred[WriteTxnMarkersResponse]:
    may_write = context.authorize(Operation.ALTER, CLUSTER, if_denied=TRACE) or context.authorize(
        Operation.CLUSTER_ACTION, CLUSTER
    )

    results: list[WritableTxnMarkerPartitionResult] = []
    errors: list[Deferred[ErrorCode]] = []
    response = WriteTxnMarkersResponse()
    for marker in request.markers:
        if not marker.topics:
            continue  # Kafka also omits these markers from the response

        result = WritableTxnMarkerResult(producer_id=marker.producer_id)
        response.markers.append(result)
        for topic in marker.topics:
            partitions = [
                WritableTxnMarkerPartitionResult(partition_index=index) for index in topic.partition_indexes
            ]
            result.topics.append(WritableTxnMarkerTopicResult(name=topic.name, partitions=partitions))
            results += partitions
            errors += [
                _write(_marker(marker), TopicPartition(topic.name, index), context)
                if may_write
                else settled_deferred(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
                for index in topic.partition_indexes
            ]

    def respond(errors: list[ErrorCode]) -> WriteTxnMarkersResponse:
        for result, error in zip(results, errors, strict=True):
            result.error_code = error
        return response

    return gather_deferreds(errors).then(respond)


def _marker(marker: WritableTxnMarker) -> TransactionMarker:
    return TransactionMarker(
        ProducerIdAndEpoch(marker.producer_id, marker.producer_epoch),
        marker.coordinator_epoch,
        marker.transaction_result,
        marker.transaction_version,
    )


def _write(marker: TransactionMarker, to: TopicPartition, context: RequestContext) -> Deferred[ErrorCode]:
    if marker.producer.id < 0 or marker.producer.epoch < 0:
        return settled_deferred(ErrorCode.UNKNOWN_SERVER_ERROR)  # the same error as in Kafka
    return context.broker.marker_writer().write(marker, to)
