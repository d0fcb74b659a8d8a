"""AddPartitionsToTxn (key 24): add partitions to a transaction (KIP-98).

Versions: v2 may return PRODUCER_FENCED (KIP-588), and v3 adds the flexible encoding. From v4, only brokers
send this request, and it can cover several transactions. A broker either adds partitions on a client's
behalf, or verifies that they have already been added (KIP-890).

Errors: CLUSTER_AUTHORIZATION_FAILED. Per partition: TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
TOPIC_AUTHORIZATION_FAILED, UNKNOWN_TOPIC_OR_PARTITION, OPERATION_NOT_ATTEMPTED, INVALID_REQUEST,
INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED (INVALID_PRODUCER_EPOCH before v2), CONCURRENT_TRANSACTIONS,
TRANSACTION_ABORTABLE, NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE.
"""

from collections import Counter
from collections.abc import Mapping

from ottla.protocol.authorization import CLUSTER, Operation, Resource, ResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.protocol.topics import is_internal
from ottla.protocol.transaction_version import TV_0, TV_2
from ottla.protocol.wire.messages.add_partitions_to_txn_request import (
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnTransaction,
)
from ottla.protocol.wire.messages.add_partitions_to_txn_response import (
    AddPartitionsToTxnPartitionResult,
    AddPartitionsToTxnResponse,
    AddPartitionsToTxnResult,
    AddPartitionsToTxnTopicResult,
)
from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds, settled_deferred
from ottla.server.core.transactions.add_partitions import AddPartitions, VerifyPartitions
from ottla.server.requests.context import RequestContext
from ottla.server.requests.producer_fenced import replace_producer_fenced

_PRODUCER_FENCED_FROM = 2
_FROM_BROKERS = 4
_Errors = Mapping[TopicPartition, ErrorCode]


def add_partitions_to_txn(
    request: AddPartitionsToTxnRequest, context: RequestContext
) -> Deferred[AddPartitionsToTxnResponse]:
    if context.version >= _FROM_BROKERS:
        if not context.authorize(Operation.CLUSTER_ACTION, CLUSTER):
            raise ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
        transactions = request.transactions
    else:
        transactions = [
            AddPartitionsToTxnTransaction(
                transactional_id=request.v3_and_below_transactional_id,
                producer_id=request.v3_and_below_producer_id,
                producer_epoch=request.v3_and_below_producer_epoch,
                topics=request.v3_and_below_topics,
            )
        ]

    results = gather_deferreds([_add(transaction, context) for transaction in transactions])
    return results.then(lambda errors: _response(transactions, errors, context.version))


def _add(transaction: AddPartitionsToTxnTransaction, context: RequestContext) -> Deferred[_Errors]:
    partitions = [
        TopicPartition(topic.name, index) for topic in transaction.topics for index in topic.partitions
    ]
    refused = _check(transaction.transactional_id, partitions, context)
    if refused:
        # Either all of the partitions are added, or none are.
        return settled_deferred(dict.fromkeys(partitions, ErrorCode.OPERATION_NOT_ATTEMPTED) | refused)

    transactional_id = transaction.transactional_id
    transactions = context.broker.transactions
    producer = ProducerIdAndEpoch(transaction.producer_id, transaction.producer_epoch)
    if transaction.verify_only:
        return transactions.submit(
            transactional_id, VerifyPartitions(transactional_id, producer, frozenset(partitions))
        )

    command = AddPartitions(
        transactional_id,
        producer,
        frozenset(partitions),
        client_transaction_version=TV_2 if context.version >= _FROM_BROKERS else TV_0,
    )
    added = transactions.submit(transactional_id, command)
    version = context.version
    return added.then(
        lambda error: dict.fromkeys(
            partitions, replace_producer_fenced(error, version, _PRODUCER_FENCED_FROM)
        )
    )


def _check(
    transactional_id: str, partitions: list[TopicPartition], context: RequestContext
) -> dict[TopicPartition, ErrorCode]:
    """Return the partitions that can't be added, each with its error."""
    is_client = context.version < _FROM_BROKERS
    if not transactional_id:
        return dict.fromkeys(partitions, ErrorCode.INVALID_REQUEST)
    resource = Resource(ResourceType.TRANSACTIONAL_ID, transactional_id)
    if is_client and not context.authorize(Operation.WRITE, resource):
        return dict.fromkeys(partitions, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)

    topics = Counter(partition.topic for partition in partitions)
    unwritable = {
        topic for topic, count in topics.items() if is_client and not _may_write(topic, count, context)
    }

    refused = {}
    for partition in partitions:
        if partition.topic in unwritable:
            refused[partition] = ErrorCode.TOPIC_AUTHORIZATION_FAILED
        elif context.image.topics.partition(*partition) is None:
            refused[partition] = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return refused


def _may_write(topic: str, references: int, context: RequestContext) -> bool:
    return not is_internal(topic) and context.authorize_topic(Operation.WRITE, topic, references=references)


def _response(
    transactions: list[AddPartitionsToTxnTransaction], errors: list[_Errors], version: int
) -> AddPartitionsToTxnResponse:
    results = [
        AddPartitionsToTxnResult(
            transactional_id=transaction.transactional_id,
            topic_results=[
                AddPartitionsToTxnTopicResult(
                    name=topic.name,
                    results_by_partition=[
                        AddPartitionsToTxnPartitionResult(
                            partition_index=partition,
                            partition_error_code=transaction_errors[TopicPartition(topic.name, partition)],
                        )
                        for partition in topic.partitions
                    ],
                )
                for topic in transaction.topics
            ],
        )
        for transaction, transaction_errors in zip(transactions, errors, strict=True)
    ]

    if version >= _FROM_BROKERS:
        return AddPartitionsToTxnResponse(results_by_transaction=results)
    return AddPartitionsToTxnResponse(results_by_topic_v3_and_below=results[0].topic_results)
