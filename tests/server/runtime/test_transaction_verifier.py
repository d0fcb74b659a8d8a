"""Tests for how a partition leader verifies transactions with their coordinator."""

import asyncio
from collections.abc import Sequence
from typing import Any, cast

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.add_partitions_to_txn_request import (
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnTopic,
)
from ottla.protocol.wire.messages.add_partitions_to_txn_response import (
    AddPartitionsToTxnPartitionResult,
    AddPartitionsToTxnResponse,
    AddPartitionsToTxnResult,
    AddPartitionsToTxnTopicResult,
)
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.server.core.metadata import replay
from ottla.server.core.metadata.image import EMPTY
from ottla.server.core.transactions.config import TransactionsConfig
from ottla.server.runtime.coordinators.coordinators import Coordinators
from ottla.server.runtime.coordinators.transactions import transaction_coordinator
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.peers.transaction_verifier import Errors, TransactionVerifier
from tests.support.fixed_jitter import FixedJitter

PARTITION = TopicPartition("t", 0)
ADD, VERIFY = True, False
_ID = Uuid(b"t" * 16)
_IMAGE = replay.apply_all(
    EMPTY,
    [
        TopicRecord(name="__transaction_state", topic_id=_ID),
        PartitionRecord(partition_id=0, topic_id=_ID, replicas=[1], isr=[1], leader=1),
    ],
)


class RespondingCoordinator:
    """A broker that responds to each request with the next error, and then always with the last one."""

    def __init__(self, errors: Sequence[ErrorCode]) -> None:
        self.errors = list(errors)
        self.requests: list[AddPartitionsToTxnRequest] = []

    async def request(self, broker_id: int, request: Message, timeout_s: float) -> Any:
        assert (broker_id, timeout_s) == (1, 30)
        assert isinstance(request, AddPartitionsToTxnRequest)
        self.requests.append(request)
        error = self.errors.pop(0) if len(self.errors) > 1 else self.errors[0]
        return AddPartitionsToTxnResponse(
            results_by_transaction=[
                AddPartitionsToTxnResult(
                    transactional_id=transaction.transactional_id,
                    topic_results=[
                        AddPartitionsToTxnTopicResult(
                            name=topic.name,
                            results_by_partition=[
                                AddPartitionsToTxnPartitionResult(
                                    partition_index=partition, partition_error_code=error
                                )
                                for partition in topic.partitions
                            ],
                        )
                        for topic in transaction.topics
                    ],
                )
                for transaction in request.transactions
            ]
        )


def verify(coordinator: RespondingCoordinator, *requests: tuple[Sequence[int], bool]) -> list[Errors]:
    """Return the refused partitions of each request. One producer sends them together."""

    async def ask() -> list[Errors]:
        loop = asyncio.get_running_loop()
        results: list[asyncio.Future[Errors]] = [loop.create_future() for _ in requests]
        config = TransactionsConfig(
            add_partitions_to_txn_retry_backoff_ms=1, add_partitions_to_txn_retry_backoff_max_ms=3
        )
        clock, unused = Clock(), cast("Any", None)
        deadlines, tasks = Deadlines(clock), Tasks(results[0].set_exception)
        transactions = Coordinators(transaction_coordinator(config, unused, unused), clock, deadlines)
        transactions.use_image(_IMAGE)
        verifier = TransactionVerifier(
            0, transactions, lambda: _IMAGE, coordinator, deadlines, tasks, FixedJitter()
        )
        for result, (partitions, add) in zip(results, requests, strict=True):
            names = [TopicPartition("t", index) for index in partitions]
            refused = verifier.verify("x", ProducerIdAndEpoch(1, 0), names, add=add)
            refused.on_result(result.set_result)
        return await asyncio.gather(*results)

    return asyncio.run(ask())


def test_a_verification_is_retried_while_the_previous_transaction_completes() -> None:
    concurrent = ErrorCode.CONCURRENT_TRANSACTIONS
    coordinator = RespondingCoordinator([concurrent, concurrent, ErrorCode.NONE])
    assert verify(coordinator, ([0], ADD)) == [{}]
    coordinator = RespondingCoordinator([concurrent])
    assert verify(coordinator, ([0], ADD)) == [{PARTITION: concurrent}]
    assert len(coordinator.requests) == 4


def test_a_verify_only_request_is_not_retried() -> None:
    coordinator = RespondingCoordinator([ErrorCode.CONCURRENT_TRANSACTIONS])
    assert verify(coordinator, ([0], VERIFY)) == [{PARTITION: ErrorCode.CONCURRENT_TRANSACTIONS}]
    assert len(coordinator.requests) == 1


def test_verifications_for_one_producer_are_merged_into_one_request() -> None:
    coordinator = RespondingCoordinator([ErrorCode.NONE])
    assert verify(coordinator, ([0], VERIFY), ([2], VERIFY), ([0, 1], VERIFY)) == [{}, {}, {}]
    (request,) = coordinator.requests
    (transaction,) = request.transactions
    assert transaction.topics == [AddPartitionsToTxnTopic(name="t", partitions=[0, 1, 2])]


def test_requests_queued_behind_a_rejected_one_fail_with_the_same_error() -> None:
    """Otherwise the leader could append a producer's second batch before its first."""
    unavailable = ErrorCode.COORDINATOR_NOT_AVAILABLE
    coordinator = RespondingCoordinator([unavailable, ErrorCode.NONE])
    assert verify(coordinator, ([0], VERIFY), ([0], ADD)) == [{PARTITION: unavailable}] * 2
    assert len(coordinator.requests) == 2
