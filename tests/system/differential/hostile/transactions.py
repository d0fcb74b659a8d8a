"""Well-formed but invalid requests about transactions. The node has no transactional producer."""

from typing import Any

from ottla.protocol.records.batch import TRANSACTIONAL_FLAG
from ottla.protocol.topics import GROUP_METADATA_TOPIC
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
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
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
from tests.system.differential.batches import patched, sequenced
from tests.system.differential.hostile.case import Case, request_frame

_PRODUCER: dict[str, Any] = {"transactional_id": "absent", "producer_id": 77, "producer_epoch": 0}


def _start(timeout_ms: int, transactional_id: str = "t") -> bytes:
    request = InitProducerIdRequest(transactional_id=transactional_id, transaction_timeout_ms=timeout_ms)
    return request_frame("init_producer_id", 4, request)


def _produce(version: int) -> bytes:
    records = patched(sequenced(0, "a", producer=77), attributes=TRANSACTIONAL_FLAG)
    topic = TopicProduceData(name="plain", partition_data=[PartitionProduceData(records=records)])
    request = ProduceRequest(transactional_id="absent", acks=-1, timeout_ms=1_000, topic_data=[topic])
    return request_frame("produce", version, request)


def _add(version: int, topic: str = "plain") -> bytes:
    topics = [AddPartitionsToTxnTopic(name=topic, partitions=[0])]
    if version >= 4:
        transaction = AddPartitionsToTxnTransaction(**_PRODUCER, topics=topics)
        return request_frame(
            "add_partitions_to_txn", version, AddPartitionsToTxnRequest(transactions=[transaction])
        )
    producer = {f"v3_and_below_{name}": value for name, value in _PRODUCER.items()}
    request = AddPartitionsToTxnRequest(**producer, v3_and_below_topics=topics)
    return request_frame("add_partitions_to_txn", version, request)


def _commit_offset(version: int) -> bytes:
    partition = TxnOffsetCommitRequestPartition(committed_offset=1, committed_metadata="")
    topic = TxnOffsetCommitRequestTopic(name="plain", partitions=[partition])
    request = TxnOffsetCommitRequest(
        group_id="g", generation_id_or_member_epoch=-1, topics=[topic], **_PRODUCER
    )
    return request_frame("txn_offset_commit", version, request)


def _mark(producer_id: int, topic: str = "plain") -> bytes:
    topics = [WritableTxnMarkerTopic(name=topic, partition_indexes=[0])]
    marker = WritableTxnMarker(producer_id=producer_id, topics=topics)
    return request_frame("write_txn_markers", 1, WriteTxnMarkersRequest(markers=[marker]))


TRANSACTIONS = {
    "a transaction timeout of 0": Case(_start(0), "INVALID_TRANSACTION_TIMEOUT"),
    "a transaction timeout of an hour": Case(_start(3_600_000), "INVALID_TRANSACTION_TIMEOUT"),
    "an empty transactional id": Case(_start(1_000, ""), "INVALID_REQUEST"),
    "records of an unknown transaction, v11": Case(_produce(11), "INVALID_PRODUCER_ID_MAPPING"),
    "records of an unknown transaction, v12": Case(_produce(12), "INVALID_PRODUCER_ID_MAPPING"),
    "partitions for an unknown transaction": Case(_add(3), "INVALID_PRODUCER_ID_MAPPING"),
    "partitions for an unknown transaction, from a broker": Case(_add(5), "INVALID_PRODUCER_ID_MAPPING"),
    "an internal topic in a transaction": Case(_add(3, GROUP_METADATA_TOPIC), "TOPIC_AUTHORIZATION_FAILED"),
    "a group in an unknown transaction": Case(
        request_frame("add_offsets_to_txn", 3, AddOffsetsToTxnRequest(group_id="g", **_PRODUCER)),
        "INVALID_PRODUCER_ID_MAPPING",
    ),
    "offsets of an unknown transaction, v4": Case(_commit_offset(4), "INVALID_PRODUCER_ID_MAPPING"),
    "offsets of an unknown transaction, v5": Case(_commit_offset(5), "INVALID_PRODUCER_ID_MAPPING"),
    "the end of an unknown transaction": Case(
        request_frame("end_txn", 4, EndTxnRequest(committed=True, **_PRODUCER)), "INVALID_PRODUCER_ID_MAPPING"
    ),
    "a marker of an invalid producer": Case(_mark(-1), "UNKNOWN_SERVER_ERROR"),
    "a marker for an unknown topic": Case(_mark(77, "absent"), "UNKNOWN_TOPIC_OR_PARTITION"),
    "an unknown transactional id": Case(
        request_frame("describe_transactions", 0, DescribeTransactionsRequest(transactional_ids=["absent"])),
        "TRANSACTIONAL_ID_NOT_FOUND",
    ),
    "transactions that match an invalid pattern": Case(
        request_frame("list_transactions", 2, ListTransactionsRequest(transactional_id_pattern="(")),
        "INVALID_REGULAR_EXPRESSION",
    ),
}
