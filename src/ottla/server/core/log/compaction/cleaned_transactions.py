"""Tracks the transactions in the batches that compaction has read (`CleanedTransactionMetadata`).

Compaction removes records that belong to aborted transactions. A marker is kept for as long as any of its
transaction's batches remain. After that, it is kept until the delete horizon, so that consumers can still
read it.
"""

from collections.abc import Iterable
from heapq import heappop, heappush

from ottla.protocol.records.batch import BatchHeader
from ottla.protocol.records.control import EndTransactionMarker
from ottla.server.core.log.segments.transaction_index import AbortedTransaction, TransactionIndex


class CleanedTransactions:
    """The transaction state during compaction. The cleaner must report every batch, in order.

    `index` is the new segment's transaction index.
    """

    def __init__(self, index: TransactionIndex | None = None) -> None:
        self.index = index
        self._upcoming: list[tuple[int, AbortedTransaction]] = []
        self._aborted: dict[int, AbortedTransaction] = {}
        self._aborted_seen: set[int] = set()
        self._committed: set[int] = set()
        self._last_offset = -1

    def add_aborted(self, aborted: Iterable[AbortedTransaction]) -> None:
        """Register aborted transactions. It is safe to add the same transaction twice."""
        assert len(self._aborted_seen) <= len(self._aborted), "only aborted transactions lose their batches"
        for transaction in aborted:
            heappush(self._upcoming, (transaction.first_offset, transaction))

    def can_discard_data(self, header: BatchHeader) -> bool:
        """Return whether a data batch belongs to an aborted transaction."""
        assert not header.is_control, "a marker does not count as data of its transaction"
        self._start_up_to(header.last_offset)

        if not header.is_transactional:
            return False
        if header.producer_id in self._aborted:
            self._aborted_seen.add(header.producer_id)
            return True
        self._committed.add(header.producer_id)
        return False

    def can_discard_marker(self, header: BatchHeader, marker: EndTransactionMarker | None) -> bool:
        """Return whether all of the transaction's batches are gone. `marker` is None for an empty batch."""
        assert header.is_control, "only a control batch ends a transaction"
        self._start_up_to(header.last_offset)

        producer_id = header.producer_id
        if marker is None:
            return True
        if marker.committed:
            had_data = producer_id in self._committed
            self._committed.discard(producer_id)
            return not had_data

        aborted = self._aborted.pop(producer_id, None)
        had_data = producer_id in self._aborted_seen
        self._aborted_seen.discard(producer_id)
        if aborted is not None and had_data:
            if self.index is not None:
                self.index.append(aborted)
            return False
        return True

    def _start_up_to(self, offset: int) -> None:
        assert offset > self._last_offset, "compaction reads batches in the order of the log"
        self._last_offset = offset
        while self._upcoming and self._upcoming[0][0] <= offset:
            _, transaction = heappop(self._upcoming)
            self._aborted.setdefault(transaction.producer_id, transaction)
