"""Decides how many records the next batch or transaction of a consumer, a sink or a Streams task has."""

from collections.abc import Iterable
from itertools import takewhile

from ottla.client.core.consumer.record import RawRecord


class BatchSizes:
    """Doubles the size after each full batch, and starts again at one record after a failure.

    For example, a service accepts ten calls and refuses the eleventh. The failure discards ten results. These
    eleven records then get a batch each, so the next refusal discards nothing.
    """

    def __init__(self, records_max: int, first_size: int = 1) -> None:
        self._records_max = records_max
        self.size = first_size
        self._failed_up_to: dict[tuple[str, int], int] = {}
        """By topic and partition, the last offset that needs a batch of its own."""
        self._single_batches = 0

    def take(self, records: list[RawRecord]) -> list[RawRecord]:
        """Return the records for the next batch: the first of `records`, and perhaps more."""
        return list(takewhile(self.may_share, records[: self.size])) or records[:1]

    def may_share(self, record: RawRecord) -> bool:
        """Return whether a record may be in a batch with others."""
        return record.offset > self._failed_up_to.get((record.topic, record.partition), -1)

    def grow(self, finished_count: int) -> None:
        """Called when a batch with this number of records has succeeded."""
        if self._single_batches:
            self._single_batches -= 1
        elif finished_count >= self.size:
            self.size = min(2 * self.size, self._records_max)

    def shrink(self, suspects: Iterable[RawRecord] = (), *, single_batches: int = 0) -> None:
        """Called after a failure, with the records whose calls were made, if one of them is its cause.

        A reader that does not keep these records passes their number as `single_batches`.
        """
        self.size = 1
        self._single_batches = max(self._single_batches, single_batches)
        for record in suspects:
            partition = record.topic, record.partition
            self._failed_up_to[partition] = max(record.offset, self._failed_up_to.get(partition, -1))
