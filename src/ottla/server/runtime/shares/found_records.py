"""The log batches read for a share group, and the records in them that a member has acquired."""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple, Self

from ottla.protocol.records.batch import BatchHeader
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.core.log.segments.read_plan import Slice
from ottla.server.core.log.segments.segment import BatchAt
from ottla.server.core.shares.log_batches import LogBatch
from ottla.server.core.shares.record_state import StateBatch
from ottla.server.runtime.shares.batch_gaps import may_have_gaps


class FoundRecords(NamedTuple):
    """A run of consecutive batches in a segment file, read for a share group."""

    slice: Slice
    batches: list[LogBatch]
    positions: list[int]
    """The file position of each batch, followed by the end position of the last one."""
    aborted: list[LogBatch]
    """Batches from aborted transactions, if the group isn't allowed to see them."""
    sparse: list[tuple[int, BatchHeader]]
    """The position and header of each batch from which compaction has removed many records."""
    acquired: list[StateBatch]
    """The records that a member has acquired."""
    data: bytes = b""
    """The bytes of the batches that contain the acquired records."""

    @property
    def size(self) -> int:
        """The total size of the batches in bytes."""
        return self.positions[-1] - self.positions[0]

    @classmethod
    def read(
        cls, found: Slice, window_end: int, max_records: int, transactions: Iterable[tuple[int, int]]
    ) -> Self | None:
        """Read the headers of the batches in `found`. Return None if there are none.

        Reading stops after the batch that exceeds `max_records`, counting from the offset `window_end`.
        `transactions` lists the producer id and first offset of each aborted transaction. Raises ColdRead,
        OSError or any error in `UNREADABLE`.
        """
        batches: list[LogBatch] = []
        positions = [found.position]
        aborted = []
        sparse = []
        open_transactions = sorted(transactions, key=lambda transaction: transaction[1])
        aborting: set[int] = set()
        """Producers whose transaction will be aborted by a later marker."""

        for position, header in _readable_batches(found):
            batch = LogBatch(header.base_offset, header.last_offset)
            batches.append(batch)
            positions.append(position + header.size)

            while open_transactions and open_transactions[0][1] <= batch.last:
                aborting.add(open_transactions.pop(0)[0])
            if header.is_control:
                aborting.discard(header.producer_id)
            elif header.is_transactional and header.producer_id in aborting:
                aborted.append(batch)

            if may_have_gaps(header):
                sparse.append((position, header))
            max_records -= max(0, batch.last + 1 - max(batch.first, window_end))
            if max_records < 0:
                break

        found.file.require_cached(found.position, positions[-1] - found.position)
        return cls(found, batches, positions, aborted, sparse, []) if batches else None

    def only(self, acquired: Sequence[StateBatch]) -> Self:
        """Read the batches that contain the `acquired` records. Raises OSError."""
        if not acquired:
            return self._replace(batches=[], positions=self.positions[:1])

        first = acquired[0].first
        last = acquired[-1].last
        low = next(index for index, batch in enumerate(self.batches) if batch.last >= first)
        high = next(
            (index for index, batch in enumerate(self.batches) if batch.first > last), len(self.batches)
        )
        return self._replace(
            batches=self.batches[low:high],
            positions=self.positions[low : high + 1],
            acquired=list(acquired),
            data=self.slice.file.read(self.positions[low], self.positions[high] - self.positions[low]),
        )


def _readable_batches(found: Slice) -> Iterator[BatchAt]:
    """Yield the batches before the first corrupt header. Raises CorruptBatch if there are none."""
    batch = None
    try:
        for batch in found.segment.batches_from(found.position, found.position + found.length):
            yield batch
    except CorruptBatch:
        if batch is None:
            raise
