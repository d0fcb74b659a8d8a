"""Writes commit and abort markers to a transaction's partitions (`TransactionMarkerChannelManager`).

By this point the outcome is final, and the client may already know it. Each partition blocks its
`read_committed` consumers until the marker arrives, so delivery has to survive outages and leader changes.

Invariants:

- A transaction is complete only when every partition has replicated its marker or has been deleted.
- Retries are unlimited, and each one looks up the leader again. A missing response counts as a failure.
- A replaced coordinator stops sending. Markers carry the coordinator's epoch so that partitions can reject a
  late marker, which could otherwise end the producer's next transaction.

For example, a transaction wrote to partitions A and B. A acknowledges its marker, but B has no leader, so we
keep retrying B. If the coordinator fails now, its successor finds the transaction still prepared, and sends
both markers again.

Completing the transaction after the first marker, or after a few retries, would erase its partition list.
Nothing would send B's marker any more, and the transaction would be committed in A but left open in B.
"""

import logging
from collections import defaultdict
from collections.abc import Callable, Iterable
from functools import partial

from ottla.net.channel import Disconnected
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.write_txn_markers_request import (
    WritableTxnMarker,
    WritableTxnMarkerTopic,
    WriteTxnMarkersRequest,
)
from ottla.protocol.wire.messages.write_txn_markers_response import WriteTxnMarkersResponse
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.state_machine.transaction_marker import TransactionMarker
from ottla.server.core.transactions.end_transaction import MarkersWritten
from ottla.server.core.transactions.machine import WriteMarkers
from ottla.server.runtime.coordinators.coordinator_type import Leadership
from ottla.server.runtime.coordinators.marker_writer import MarkerWriter
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.peers.broker_channels import BrokerChannels
from ottla.server.runtime.peers.outbox import Outbox

_log = logging.getLogger("kafka.coordinator.transaction.TransactionMarkerChannelManager")
_RETRY_MS = 50
_FENCED = frozenset({ErrorCode.INVALID_PRODUCER_EPOCH, ErrorCode.TRANSACTION_COORDINATOR_FENCED})


class EndingTransaction:
    """A transaction whose outcome is decided, and the partitions that still need its marker."""

    def __init__(self, markers: WriteMarkers, coordinator: Leadership) -> None:
        self.transactional_id = markers.transactional_id
        self._coordinator = coordinator
        self.marker = TransactionMarker(
            markers.producer, coordinator.leader_epoch, markers.is_commit, markers.transaction_version
        )
        self._remaining = set(markers.partitions)
        self._is_fenced = False

    @property
    def is_cancelled(self) -> bool:
        """Whether to stop writing markers, because another broker has become the coordinator."""
        return self._is_fenced or self._coordinator.is_over

    def fence(self) -> None:
        """Stop writing markers, because a partition has seen a newer coordinator epoch or producer epoch."""
        self._is_fenced = True

    def remove(self, partition: TopicPartition) -> None:
        """Mark a partition as done, and notify the coordinator if it was the last one."""
        self._remaining.remove(partition)
        if not self._remaining:
            self._coordinator.post(MarkersWritten(self.transactional_id, self.marker.producer))


class TransactionMarkers:
    """Writes transaction markers, and retries until every partition has its marker."""

    def __init__(
        self,
        broker_id: int,
        writer: MarkerWriter,
        image: Callable[[], MetadataImage],
        channels: BrokerChannels,
        deadlines: Deadlines,
        tasks: Tasks,
        timeout_s: float,
    ) -> None:
        """Use `writer` for partitions that this broker leads, and WriteTxnMarkers for the rest."""
        self._broker_id = broker_id
        self._writer = writer
        self._image = image
        self._channels = channels
        self._deadlines = deadlines
        self._timeout_s = timeout_s
        self._outbox = Outbox(self._send, tasks)

    def write(self, markers: WriteMarkers, coordinator: Leadership) -> None:
        """Send `markers` to their partitions' leaders, retrying until all have been written."""
        transaction = EndingTransaction(markers, coordinator)
        for partition in sorted(markers.partitions):
            self._write(transaction, partition)

    def _write(self, transaction: EndingTransaction, partition: TopicPartition) -> None:
        if transaction.is_cancelled:
            return

        state = self._image().topics.partition(*partition)
        if state is None:
            _log.info(
                "Couldn't find leader endpoint for partitions %s while trying to send transaction markers "
                "for %s, these partitions are likely deleted already and hence can be skipped",
                partition,
                transaction.transactional_id,
            )
            transaction.remove(partition)
        elif state.leader == self._broker_id:
            written = self._writer.write(transaction.marker, partition)
            written.on_result(partial(self._handle_result, transaction, partition))
        elif state.leader < 0:
            self._retry_later(transaction, partition)
        else:
            self._outbox.add(state.leader, (transaction, partition))

    def _retry_later(self, transaction: EndingTransaction, partition: TopicPartition) -> None:
        self._deadlines.after(_RETRY_MS, partial(self._write, transaction, partition))

    async def _send(self, broker_id: int, items: list[tuple[EndingTransaction, TopicPartition]]) -> None:
        """Send one request, and handle the result for each partition."""
        transactions: defaultdict[EndingTransaction, list[TopicPartition]] = defaultdict(list)
        for transaction, partition in items:
            if not transaction.is_cancelled:
                transactions[transaction].append(partition)

        request = WriteTxnMarkersRequest(markers=[_marker(*entry) for entry in transactions.items()])
        try:
            response = await self._channels.request(broker_id, request, self._timeout_s)
        except (Disconnected, UnsupportedVersion):
            response = WriteTxnMarkersResponse()

        errors = {
            (marker.producer_id, topic.name, partition.partition_index): ErrorCode(partition.error_code)
            for marker in response.markers
            for topic in marker.topics
            for partition in topic.partitions
        }
        for transaction, partitions in transactions.items():
            for partition in partitions:
                error = errors.get((transaction.marker.producer.id, *partition), ErrorCode.REQUEST_TIMED_OUT)
                self._handle_result(transaction, partition, error)

    def _handle_result(
        self, transaction: EndingTransaction, partition: TopicPartition, error: ErrorCode
    ) -> None:
        if transaction.is_cancelled:
            return

        if error is ErrorCode.NONE:
            transaction.remove(partition)
        elif error in _FENCED:
            _log.info(
                "Sending %s's transaction marker for partition %s has permanently failed with the current "
                "coordinator epoch %d; cancel sending any more transaction markers",
                transaction.transactional_id,
                partition,
                transaction.marker.coordinator_epoch,
            )
            transaction.fence()
        else:
            self._retry_later(transaction, partition)


def _marker(transaction: EndingTransaction, partitions: Iterable[TopicPartition]) -> WritableTxnMarker:
    producer, coordinator_epoch, is_commit, transaction_version = transaction.marker
    topics: dict[str, WritableTxnMarkerTopic] = {}
    for topic, partition in partitions:
        topics.setdefault(topic, WritableTxnMarkerTopic(name=topic)).partition_indexes.append(partition)
    return WritableTxnMarker(
        producer_id=producer.id,
        producer_epoch=producer.epoch,
        transaction_result=is_commit,
        topics=list(topics.values()),
        coordinator_epoch=coordinator_epoch,
        transaction_version=transaction_version,
    )
