"""Lists, describes and aborts transactions (KIP-664)."""

from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby
from typing import NamedTuple

from ottla.client.core.call import COORDINATOR_RETRIABLE, Call, Coordinator, Node, error_code, raise_error
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.protocol.wire.messages.describe_producers_request import DescribeProducersRequest, TopicRequest
from ottla.protocol.wire.messages.describe_producers_response import DescribeProducersResponse
from ottla.protocol.wire.messages.describe_transactions_request import DescribeTransactionsRequest
from ottla.protocol.wire.messages.describe_transactions_response import DescribeTransactionsResponse
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.init_producer_id_response import InitProducerIdResponse
from ottla.protocol.wire.messages.list_transactions_request import ListTransactionsRequest
from ottla.protocol.wire.messages.list_transactions_response import ListTransactionsResponse
from ottla.protocol.wire.messages.write_txn_markers_request import (
    WritableTxnMarker,
    WritableTxnMarkerTopic,
    WriteTxnMarkersRequest,
)
from ottla.protocol.wire.messages.write_txn_markers_response import WriteTxnMarkersResponse

TRANSACTION = 1
"""The FindCoordinator key type for transactional ids."""
_WHY_NOT_DESCRIBED = {
    ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED: "due to authorization failure",
    ErrorCode.TRANSACTIONAL_ID_NOT_FOUND: "because the ID could not be found",
}


class TransactionListing(NamedTuple):
    """One transactional id in a ListTransactions response. Java: `TransactionListing`."""

    transactional_id: str
    coordinator: int
    producer_id: int
    state: str
    """The transaction state as Kafka names it, such as `Ongoing`."""


class DescribedTransaction(NamedTuple):
    """A transactional id's current or most recent transaction. Java: `TransactionDescription`."""

    transactional_id: str
    producer: ProducerIdAndEpoch
    state: str
    timeout_ms: int
    started_at_ms: int | None
    """The wall-clock time at which the transaction started."""
    partitions: tuple[TopicPartition, ...]


class ActiveProducer(NamedTuple):
    """A producer's state in a partition. Java: `ProducerState`."""

    producer: ProducerIdAndEpoch
    coordinator_epoch: int
    """The coordinator epoch of the producer's last transaction marker, or -1 if there is no marker."""
    last_sequence: int
    last_timestamp: int
    transaction_start: int | None
    """The first offset in the producer's open transaction, if it has one."""


def list_transactions(
    node: int,
    *,
    producer_ids: Iterable[int] = (),
    running_longer_than_ms: int = -1,
    id_pattern: str | None = None,
) -> Call[list[TransactionListing]]:
    """Return the transactional ids that `node` coordinates and that match the filters."""

    def read(response: ListTransactionsResponse) -> list[TransactionListing]:
        text = f"ListTransactions request sent to broker {node} failed with an unexpected exception"
        raise_error(response.error_code, text, retriable=COORDINATOR_RETRIABLE)
        return [
            TransactionListing(state.transactional_id, node, state.producer_id, state.transaction_state)
            for state in response.transaction_states
        ]

    request = ListTransactionsRequest(
        producer_id_filters=sorted(producer_ids),
        duration_filter=running_longer_than_ms,
        transactional_id_pattern=id_pattern,
    )
    return Call("listTransactions", Node(node), request, read)


def describe_transaction(transactional_id: str) -> Call[DescribedTransaction]:
    """Describe a transactional id's current or last transaction. Java: `Admin.describeTransactions`."""

    def read(response: DescribeTransactionsResponse) -> DescribedTransaction:
        [state] = response.transaction_states
        reason = _WHY_NOT_DESCRIBED.get(error_code(state.error_code), "due to unexpected error")
        text = f"DescribeTransactions request for transactionalId `{transactional_id}` failed {reason}"
        raise_error(state.error_code, text, retriable=COORDINATOR_RETRIABLE)

        return DescribedTransaction(
            transactional_id,
            ProducerIdAndEpoch(state.producer_id, state.producer_epoch),
            state.transaction_state,
            state.transaction_timeout_ms,
            None if state.transaction_start_time_ms < 0 else state.transaction_start_time_ms,
            tuple(
                TopicPartition(topic.topic, partition)
                for topic in state.topics
                for partition in topic.partitions
            ),
        )

    request = DescribeTransactionsRequest(transactional_ids=[transactional_id])
    return Call("describeTransactions", Coordinator(transactional_id, TRANSACTION), request, read)


def describe_producers(
    node: int, partitions: Iterable[TopicPartition]
) -> Call[Mapping[TopicPartition, Sequence[ActiveProducer] | ApiError]]:
    """Return the active producers that are known to the replicas on `node`."""

    def read(
        response: DescribeProducersResponse,
    ) -> Mapping[TopicPartition, Sequence[ActiveProducer] | ApiError]:
        return {
            TopicPartition(topic.name, partition.partition_index): [
                ActiveProducer(
                    ProducerIdAndEpoch(producer.producer_id, producer.producer_epoch),
                    producer.coordinator_epoch,
                    producer.last_sequence,
                    producer.last_timestamp,
                    None if producer.current_txn_start_offset < 0 else producer.current_txn_start_offset,
                )
                for producer in partition.active_producers
            ]
            if not partition.error_code
            else ApiError(error_code(partition.error_code), partition.error_message)
            for topic in response.topics
            for partition in topic.partitions
        }

    by_topic = groupby(sorted(partitions), key=lambda partition: partition.topic)
    request = DescribeProducersRequest(
        topics=[
            TopicRequest(name=topic, partition_indexes=[partition.partition for partition in of_topic])
            for topic, of_topic in by_topic
        ]
    )
    return Call("describeProducers", Node(node), request, read)


def abort_transaction(
    leader: int, partition: TopicPartition, producer: ProducerIdAndEpoch, coordinator_epoch: int
) -> Call[None]:
    """Abort `producer`'s open transaction in one partition, bypassing the coordinator.

    Java: `Admin.abortTransaction`.
    """

    def read(response: WriteTxnMarkersResponse) -> None:
        [marker] = response.markers
        raise_error(marker.topics[0].partitions[0].error_code, retriable=(ErrorCode.NOT_LEADER_OR_FOLLOWER,))

    topic = WritableTxnMarkerTopic(name=partition.topic, partition_indexes=[partition.partition])
    marker = WritableTxnMarker(
        producer_id=producer.id,
        producer_epoch=producer.epoch,
        transaction_result=False,
        topics=[topic],
        coordinator_epoch=coordinator_epoch,
    )
    return Call("abortTransaction", Node(leader), WriteTxnMarkersRequest(markers=[marker]), read)


def fence_producer(transactional_id: str) -> Call[ProducerIdAndEpoch]:
    """Abort a transactional id's open transaction, and fence its producer.

    Java: `Admin.fenceProducers`.
    """

    def read(response: InitProducerIdResponse) -> ProducerIdAndEpoch:
        raise_error(
            response.error_code, retriable=(*COORDINATOR_RETRIABLE, ErrorCode.CONCURRENT_TRANSACTIONS)
        )
        return ProducerIdAndEpoch(response.producer_id, response.producer_epoch)

    request = InitProducerIdRequest(transactional_id=transactional_id, transaction_timeout_ms=1)
    return Call("fenceProducer", Coordinator(transactional_id, TRANSACTION), request, read)
