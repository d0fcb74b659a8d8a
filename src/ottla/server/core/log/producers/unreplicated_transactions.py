"""Transactions that have ended, but whose markers the high watermark hasn't passed yet.

Only the earliest start offset among these transactions matters, because it limits the last stable offset. A
transaction that lies entirely within another one can therefore be dropped: the outer one starts earlier and
is replicated later. For example, of the offset ranges 10-40, 20-30 and 35-50, we keep the first and the last.
The remaining transactions are in ascending order of both first and last offset, so no operation has to scan
the list.
"""

from bisect import bisect_left
from operator import attrgetter

from ottla.server.core.log.producers.rules import CompletedTransaction

_marker_offset = attrgetter("last_offset")


class UnreplicatedTransactions:
    """A log's completed transactions that are still holding back `read_committed` consumers."""

    __slots__ = ("high_watermark", "transactions")

    def __init__(self, high_watermark: int = 0) -> None:
        self.high_watermark = high_watermark
        """Markers below this offset are replicated. During a replay, this offset can be ahead of the markers
        read so far."""
        self.transactions: list[CompletedTransaction] = []

    def add(self, completed: CompletedTransaction) -> None:
        """Add the transaction that the log's next marker ends, unless the marker is already replicated."""
        if completed.last_offset < self.high_watermark:
            return

        transactions = self.transactions
        while transactions and transactions[-1].first_offset >= completed.first_offset:
            transactions.pop()
        transactions.append(completed)

    def on_high_watermark(self, high_watermark: int) -> None:
        """Remove the transactions whose markers are below the high watermark."""
        if high_watermark > self.high_watermark:
            self.high_watermark = high_watermark
            del self.transactions[: bisect_left(self.transactions, high_watermark, key=_marker_offset)]

    def truncate_to(self, offset: int) -> None:
        """Remove the transactions whose markers are at or after `offset`, where the log now ends."""
        self.high_watermark = min(self.high_watermark, offset)
        del self.transactions[bisect_left(self.transactions, offset, key=_marker_offset) :]
