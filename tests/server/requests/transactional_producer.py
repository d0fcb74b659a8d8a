"""Builds requests for a producer with transactional id `x` that writes to topic `t`."""

import time

from ottla.protocol.errors import ErrorCode
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.add_partitions_to_txn_request import (
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnTopic,
)
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from tests.server.requests.node_in_process import Client


async def new_producer_id(client: Client) -> int:
    request = InitProducerIdRequest(transactional_id="x", transaction_timeout_ms=60_000)
    while True:
        await client.ask("find_coordinator", 3, FindCoordinatorRequest(key="x", key_type=1))
        response = await client.ask("init_producer_id", 4, request)
        if not response.error_code:
            return int(response.producer_id)


async def add_partition(client: Client, producer_id: int, epoch: int = 0) -> None:
    request = AddPartitionsToTxnRequest(
        v3_and_below_transactional_id="x",
        v3_and_below_producer_id=producer_id,
        v3_and_below_producer_epoch=epoch,
        v3_and_below_topics=[AddPartitionsToTxnTopic(name="t", partitions=[0])],
    )
    await client.ask("add_partitions_to_txn", 3, request)


async def produce(client: Client, version: int, producer_id: int, sequence: int) -> ErrorCode:
    record = Record(0, int(time.time() * 1000), None, b"v")
    batch = build_batch(
        [record], producer_id=producer_id, producer_epoch=0, base_sequence=sequence, transactional=True
    )
    topic = TopicProduceData(name="t", partition_data=[PartitionProduceData(index=0, records=batch)])
    request = ProduceRequest(transactional_id="x", acks=-1, timeout_ms=10_000, topic_data=[topic])
    response = await client.ask("produce", version, request)
    return ErrorCode(response.responses[0].partition_responses[0].error_code)
