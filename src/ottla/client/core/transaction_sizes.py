"""Decides how many records the next transaction of a reader covers."""

from collections.abc import Iterable
from itertools import takewhile

from ottla.client.core.consumer.record import RawRecord


class TransactionSizes:
    """Doubles the size after each full transaction, and starts again at one record after an abort.

    For example, a service accepts ten calls and refuses the eleventh. The abort discards ten results. These
    eleven records then get a transaction each, so the next refusal discards nothing.
    """

    def __init__(self, records_max: int, first_size: int = 1) -> None:
        self._records_max = records_max
        self._size = first_size
        self._aborted_up_to: dict[tuple[str, int], int] = {}
        """By topic and partition, the last offset that needs a transaction of its own."""

    def take(self, records: list[RawRecord]) -> list[RawRecord]:
        """Return the records for the next transaction: the first of `records`, and perhaps more."""
        return list(takewhile(self._may_share, records[: self._size])) or records[:1]

    def grow(self, committed_count: int) -> None:
        """Called after a commit."""
        if committed_count == self._size:
            self._size = min(2 * self._size, self._records_max)

    def shrink(self, aborted: Iterable[RawRecord] = ()) -> None:
        """Called after an abort, with the records whose calls were made, if one of them is its cause."""
        self._size = 1
        for record in aborted:
            self._aborted_up_to[record[:2]] = max(record.offset, self._aborted_up_to.get(record[:2], -1))

    def _may_share(self, record: RawRecord) -> bool:
        return record.offset > self._aborted_up_to.get(record[:2], -1)
