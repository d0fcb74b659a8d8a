"""Tests that a transactional producer's first batch in a partition is not overtaken by a later one."""

import asyncio

from ottla.protocol.errors import ErrorCode
from tests.server.requests.node_in_process import a_node
from tests.server.requests.transactional_producer import add_partition, new_producer_id, produce

ADD = -1
"""Instead of a sequence: add the partition to the transaction."""
OUT_OF_ORDER, NONE = ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, ErrorCode.NONE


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


def test_a_producer_that_bumps_its_epoch_per_transaction_must_start_at_sequence_0() -> None:
    assert errors_of(1, 0, 1, version=12) == [OUT_OF_ORDER, NONE, NONE]


def test_a_rejected_batch_is_not_overtaken_by_the_next_one() -> None:
    assert errors_of(0, ADD, 1, 0, 1, version=9) == [ErrorCode.INVALID_TXN_STATE, OUT_OF_ORDER, NONE, NONE]


def test_an_unknown_legacy_producer_may_continue_at_any_sequence() -> None:
    assert errors_of(ADD, 7, 8, version=9) == [NONE, NONE]


def test_a_rejected_batch_without_a_sequence_does_not_block_later_batches() -> None:
    assert errors_of(-2, ADD, 0, version=9)[1:] == [NONE]
