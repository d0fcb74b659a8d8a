"""Requests from transactional producers and transaction coordinators.

No transaction times out during the test.
"""

from typing import NamedTuple

from ottla.protocol.wire.messages.add_offsets_to_txn_request import AddOffsetsToTxnRequest
from ottla.protocol.wire.messages.add_partitions_to_txn_request import (
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnTopic,
    AddPartitionsToTxnTransaction,
)
from ottla.protocol.wire.messages.describe_transactions_request import DescribeTransactionsRequest
from ottla.protocol.wire.messages.end_txn_request import EndTxnRequest
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.list_transactions_request import ListTransactionsRequest
from ottla.protocol.wire.messages.txn_offset_commit_request import (
    TxnOffsetCommitRequest,
    TxnOffsetCommitRequestPartition,
    TxnOffsetCommitRequestTopic,
)
from ottla.protocol.wire.messages.write_txn_markers_request import (
    WritableTxnMarker,
    WritableTxnMarkerTopic,
    WriteTxnMarkersRequest,
)
from tests.protocol.wire.carried import fitted
from tests.system.differential.every.resources import TOPIC, Examples, Resources

_TIMEOUT_MS = 900_000


class Producer(NamedTuple):
    """A producer with a transactional id."""

    transactional_id: str
    producer_id: int
    producer_epoch: int


def add_offsets_to_txn(resources: Resources) -> Examples:
    producer = _producer(resources, "adds.offsets")

    def of(group: str, producer: Producer = producer) -> AddOffsetsToTxnRequest:
        return AddOffsetsToTxnRequest(group_id=group, **producer._asdict())

    return Examples(of("g"), of(""), of("g", _fenced(producer)))


def add_partitions_to_txn(resources: Resources) -> Examples:
    producer = _producer(resources, "adds.partitions")
    return Examples(_added(producer, 0), _added(producer, 0, 9), _added(_fenced(producer), 0))


def describe_transactions(resources: Resources) -> Examples:
    names = [_producer(resources, "described").transactional_id], ["absent"], [""]
    return Examples(*(DescribeTransactionsRequest(transactional_ids=each) for each in names))


def end_txn(resources: Resources) -> Examples:
    producer, idle = _producer(resources, "ends"), _producer(resources, "idle")
    resources.send_until_accepted(
        "add_partitions_to_txn", 3, fitted("add_partitions_to_txn", 3, _added(producer, 1))
    )

    def of(producer: Producer) -> EndTxnRequest:
        return EndTxnRequest(committed=True, **producer._asdict())

    return Examples(of(producer), of(idle), of(_fenced(idle)))


def list_transactions(resources: Resources) -> Examples:
    return Examples(*(ListTransactionsRequest(state_filters=[each]) for each in ("Empty", "Ongoing", "none")))


def txn_offset_commit(resources: Resources) -> Examples:
    producer, group = _producer(resources, "commits"), resources.unique_name("transactional")
    added = AddOffsetsToTxnRequest(group_id=group, **producer._asdict())
    resources.send_until_accepted("add_offsets_to_txn", 3, added)

    def of(index: int, producer: Producer = producer) -> TxnOffsetCommitRequest:
        partition = TxnOffsetCommitRequestPartition(
            partition_index=index, committed_offset=1, committed_metadata=""
        )
        topic = TxnOffsetCommitRequestTopic(name=TOPIC, topic_id=resources.topic_id, partitions=[partition])
        return TxnOffsetCommitRequest(group_id=group, topics=[topic], **producer._asdict())

    return Examples(of(0), of(9), of(0, _fenced(producer)))


def write_txn_markers(resources: Resources) -> Examples:
    def of(*topics: str) -> WriteTxnMarkersRequest:
        named = [WritableTxnMarkerTopic(name=topic, partition_indexes=[0]) for topic in topics]
        marker = WritableTxnMarker(producer_id=77, transaction_result=False, topics=named)
        return WriteTxnMarkersRequest(markers=[marker])

    return Examples(of(TOPIC), of(), of("absent"))


def _added(producer: Producer, *partitions: int) -> AddPartitionsToTxnRequest:
    """Return a request with the fields of clients and, for versions from 4, those of brokers."""
    topics = [AddPartitionsToTxnTopic(name=TOPIC, partitions=list(partitions))]
    return AddPartitionsToTxnRequest(
        transactions=[AddPartitionsToTxnTransaction(topics=topics, **producer._asdict())],
        **{f"v3_and_below_{name}": value for name, value in producer._asdict().items()},
        v3_and_below_topics=topics,
    )


def _producer(resources: Resources, name: str) -> Producer:
    transactional_id = resources.unique_name(name)
    request = InitProducerIdRequest(transactional_id=transactional_id, transaction_timeout_ms=_TIMEOUT_MS)
    response = resources.send_until_accepted("init_producer_id", 4, request)
    return Producer(transactional_id, response.producer_id, response.producer_epoch)


def _fenced(producer: Producer) -> Producer:
    """Return the producer with a wrong epoch."""
    return producer._replace(producer_epoch=producer.producer_epoch + 5)
