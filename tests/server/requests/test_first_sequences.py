"""The first batch of a transactional producer in a partition is not overtaken by a later one."""

import asyncio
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
from tests.server.requests.node_in_process import Client, a_node

ADD = -1
"""Instead of a sequence: add the partition to the transaction."""
OUT_OF_ORDER, NONE = ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, ErrorCode.NONE


async def new_producer_id(client: Client) -> int:
    request = InitProducerIdRequest(transactional_id="x", transaction_timeout_ms=60_000)
    while True:
        await client.ask("find_coordinator", 3, FindCoordinatorRequest(key="x", key_type=1))
        response = await client.ask("init_producer_id", 4, request)
        if not response.error_code:
            return int(response.producer_id)


async def add_partition(client: Client, producer_id: int) -> None:
    request = AddPartitionsToTxnRequest(
        v3_and_below_transactional_id="x",
        v3_and_below_producer_id=producer_id,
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


def errors_of(*sequences: int, version: int) -> list[ErrorCode]:
    async def live() -> list[ErrorCode]:
        errors = []
        async with a_node(transaction_state_log_num_partitions="1") as node, node.connection() as client:
            await node.create_topic("t")
            producer_id = await new_producer_id(client)
            for sequence in sequences:
                if sequence == ADD:
                    await add_partition(client, producer_id)
                else:
                    errors.append(await produce(client, version, producer_id, sequence))
        return errors

    return asyncio.run(live())


def test_a_producer_with_a_new_epoch_for_each_transaction_starts_at_sequence_0() -> None:
    assert errors_of(1, 0, 1, version=12) == [OUT_OF_ORDER, NONE, NONE]


def test_a_batch_that_was_refused_is_not_overtaken_by_the_next_one() -> None:
    assert errors_of(0, ADD, 1, 0, 1, version=9) == [ErrorCode.INVALID_TXN_STATE, OUT_OF_ORDER, NONE, NONE]


def test_an_older_producer_that_the_log_does_not_know_continues_at_any_sequence() -> None:
    assert errors_of(ADD, 7, 8, version=9) == [NONE, NONE]


def test_a_refused_batch_without_a_sequence_blocks_no_later_one() -> None:
    assert errors_of(-2, ADD, 0, version=9)[1:] == [NONE]
