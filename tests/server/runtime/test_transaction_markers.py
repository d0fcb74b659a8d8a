"""Tests that markers are resent to partition leaders until they are written."""

import asyncio
from collections.abc import Sequence
from typing import Any, cast

import pytest

from ottla.net.channel import Disconnected
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.protocol.wire.messages.write_txn_markers_response import (
    WritableTxnMarkerPartitionResult,
    WritableTxnMarkerResult,
    WritableTxnMarkerTopicResult,
    WriteTxnMarkersResponse,
)
from ottla.server.core.metadata import replay
from ottla.server.core.metadata.image import EMPTY
from ottla.server.core.state_machine.decision import Event
from ottla.server.core.transactions.end_transaction import MarkersWritten
from ottla.server.core.transactions.machine import WriteMarkers
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.peers import transaction_markers
from ottla.server.runtime.peers.transaction_markers import TransactionMarkers

PARTITION, PRODUCER = TopicPartition("t", 0), ProducerIdAndEpoch(7, 1)
_ID = Uuid(b"t" * 16)
_IMAGE = replay.apply_all(
    EMPTY,
    [
        TopicRecord(name="t", topic_id=_ID),
        PartitionRecord(partition_id=0, topic_id=_ID, replicas=[1], isr=[1], leader=1),
    ],
)


class Leader:
    """A broker that responds with each error (None breaks the connection), and then without error."""

    def __init__(self, errors: Sequence[ErrorCode | None]) -> None:
        self.errors = [*errors, ErrorCode.NONE]

    async def request(self, broker_id: int, request: Message, timeout_s: float) -> Any:
        error = self.errors.pop(0)
        if error is None:
            raise Disconnected("reset")
        partition = WritableTxnMarkerPartitionResult(partition_index=0, error_code=error)
        topic = WritableTxnMarkerTopicResult(name="t", partitions=[partition])
        return WriteTxnMarkersResponse(
            markers=[WritableTxnMarkerResult(producer_id=PRODUCER.id, topics=[topic])]
        )


class Coordinator:
    """A coordinator that only stores its events."""

    leader_epoch, is_over = 0, False

    def __init__(self) -> None:
        self.events: asyncio.Queue[Event[Any]] = asyncio.Queue()

    def post(self, event: Event[Any]) -> None:
        self.events.put_nowait(event)


@pytest.mark.parametrize(
    "error",
    [None, ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.UNKNOWN_SERVER_ERROR],
)
def test_a_marker_is_retried_until_it_is_written(
    error: ErrorCode | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(transaction_markers, "_RETRY_MS", 0)

    async def run() -> None:
        leader: Any = Leader([error, error])
        coordinator: Any = Coordinator()
        tasks = Tasks(lambda fault: None)
        deadlines, unused = Deadlines(Clock()), cast("Any", None)
        markers = TransactionMarkers(0, unused, lambda: _IMAGE, leader, deadlines, tasks, timeout_s=30)
        markers.write(WriteMarkers("x", PRODUCER, True, frozenset([PARTITION]), 2), coordinator)
        assert await asyncio.wait_for(coordinator.events.get(), 10) == MarkersWritten("x", PRODUCER)
        assert not leader.errors

    asyncio.run(run())
