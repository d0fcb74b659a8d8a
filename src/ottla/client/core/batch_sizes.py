"""Adapts the size of the next batch or transaction for a consumer, sink or Streams task."""

from collections.abc import Iterable
from itertools import takewhile

from ottla.client.core.consumer.record import RawRecord


class BatchSizes:
    """Doubles the size after each full batch, and drops back to one record after a failure.

    For example, suppose that a service accepts ten calls and rejects the eleventh, so that the failure
    discards ten results. Each of those eleven records then runs in its own batch, and the next rejection
    discards nothing.
    """

    def __init__(self, records_max: int, first_size: int = 1) -> None:
        self._records_max = records_max
        self.size = first_size
        self._failed_up_to: dict[tuple[str, int], int] = {}
        """The highest offset that must run in a batch of its own, by topic and partition."""
        self._single_batches = 0

    def take(self, records: list[RawRecord]) -> list[RawRecord]:
        """Return the next batch: a prefix of `records` that always includes the first record."""
        return list(takewhile(self.may_share, records[: self.size])) or records[:1]

    def may_share(self, record: RawRecord) -> bool:
        """Return whether a record may share a batch with others."""
        return record.offset > self._failed_up_to.get((record.topic, record.partition), -1)

    def grow(self, finished_count: int) -> None:
        """Called when a batch of `finished_count` records has succeeded."""
        if self._single_batches:
            self._single_batches -= 1
        elif finished_count >= self.size:
            self.size = min(2 * self.size, self._records_max)

    def shrink(self, suspects: Iterable[RawRecord] = (), *, single_batches: int = 0) -> None:
        """Called after a failure. If a record caused it, pass the attempted records as `suspects`.

        A reader that doesn't keep those records can pass their count as `single_batches` instead.
        """
        self.size = 1
        self._single_batches = max(self._single_batches, single_batches)
        for record in suspects:
            partition = record.topic, record.partition
            self._failed_up_to[partition] = max(record.offset, self._failed_up_to.get(partition, -1))
