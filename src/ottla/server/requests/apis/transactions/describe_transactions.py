"""DescribeTransactions (key 65): describe each transaction's state and partitions (KIP-664).

Versions: 0.

Errors, per transactional id: TRANSACTIONAL_ID_AUTHORIZATION_FAILED, INVALID_REQUEST,
TRANSACTIONAL_ID_NOT_FOUND, NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE.
"""

from itertools import groupby

from ottla.protocol.authorization import Operation, Resource, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.describe_transactions_request import DescribeTransactionsRequest
from ottla.protocol.wire.messages.describe_transactions_response import (
    DescribeTransactionsResponse,
    TopicData,
    TransactionState,
)
from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds, settled_deferred
from ottla.server.core.transactions.describe import DescribeTransaction
from ottla.server.core.transactions.transaction_metadata import TransactionMetadata
from ottla.server.requests.context import RequestContext
from ottla.server.requests.steps import Steps, map_in_steps


def describe_transactions(
    request: DescribeTransactionsRequest, context: RequestContext
) -> Steps[Deferred[DescribeTransactionsResponse]]:
    states = yield from map_in_steps(
        lambda transactional_id: _describe(transactional_id, context), request.transactional_ids
    )
    return gather_deferreds(states).then(
        lambda states: DescribeTransactionsResponse(transaction_states=states)
    )


def _describe(transactional_id: str, context: RequestContext) -> Deferred[TransactionState]:
    result: Deferred[TransactionMetadata | ErrorCode]
    if not context.authorize(Operation.DESCRIBE, Resource(ResourceType.TRANSACTIONAL_ID, transactional_id)):
        result = settled_deferred(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    elif not transactional_id:
        result = settled_deferred(ErrorCode.INVALID_REQUEST)
    else:
        command = DescribeTransaction(transactional_id)
        result = context.broker.transactions.read(transactional_id, command)
    return result.then(lambda transaction: _state(transactional_id, transaction, context))


def _state(
    transactional_id: str, transaction: TransactionMetadata | ErrorCode, context: RequestContext
) -> TransactionState:
    if isinstance(transaction, ErrorCode):
        return TransactionState(transactional_id=transactional_id, error_code=transaction)

    by_topic = groupby(sorted(transaction.partitions), key=lambda partition: partition.topic)
    return TransactionState(
        transactional_id=transactional_id,
        transaction_state=transaction.status.kafka_name,
        transaction_timeout_ms=transaction.timeout_ms,
        transaction_start_time_ms=transaction.started_at_ms,
        producer_id=transaction.producer.id,
        producer_epoch=transaction.producer.epoch,
        topics=[
            TopicData(topic=topic, partitions=[partition.partition for partition in partitions])
            for topic, partitions in by_topic
            if context.authorize(Operation.DESCRIBE, Resource(ResourceType.TOPIC, topic))
        ],
    )
