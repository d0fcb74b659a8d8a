"""An independent model of producer state, which is computed from batch headers alone.

The model never deletes, truncates or replays anything. It keeps the state after every batch that any replica
has ever had. A leader epoch has only one writer, so a batch's epoch and offset also identify all earlier
batches, and the batches of diverged replicas form the branches of a tree.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from ottla.protocol.records.batch import BatchHeader
from ottla.server.core.log.producers.entry import ProducerEntry

_IN_FLIGHT_MAX = 5
_NO_TRANSACTION = -1


class Producer(NamedTuple):
    """What a producer has written to one partition."""

    epoch: int = -1
    last_offset: int = -1
    """The offset of its last record or marker."""
    batches: tuple[tuple[int, int], ...] = ()
    """The last offset and last sequence number of each batch that the producer may still retry."""
    transaction_start: int = _NO_TRANSACTION

    def after(self, header: BatchHeader) -> "Producer":
        batches = self.batches if header.producer_epoch == self.epoch else ()
        if header.is_control:
            return Producer(header.producer_epoch, header.last_offset, batches)

        batches = (*batches, (header.last_offset, header.last_sequence))[-_IN_FLIGHT_MAX:]
        begins = header.is_transactional and self.transaction_start == _NO_TRANSACTION
        start = header.base_offset if begins else self.transaction_start
        return Producer(header.producer_epoch, header.last_offset, batches, start)


@dataclass(frozen=True, slots=True, eq=False)
class Prefix:
    """The batches below `end` on one branch of a partition's history, and the producers that wrote them."""

    end: int
    producers: Mapping[int, Producer]
    parent: "Prefix | None" = None
    """The same prefix without its last batch."""

    def after(self, header: BatchHeader) -> "Prefix":
        producers = self.producers
        if header.has_producer:
            producer = producers.get(header.producer_id, Producer())
            producers = {**producers, header.producer_id: producer.after(header)}
        return Prefix(header.last_offset + 1, producers, self)

    def differences(self, entries: Iterable[ProducerEntry], complete_from: int) -> Iterator[str]:
        """Describe each producer whose entry contradicts the model.

        A replica may never have seen the batches below `complete_from`, because they were deleted or
        compacted. It may therefore know less about them than the model does, but never more.
        """
        actual = {entry.producer_id: entry for entry in entries}
        for producer_id in sorted(actual.keys() | self.producers.keys()):
            expected = self.producers.get(producer_id, Producer())
            entry = actual.get(producer_id, ProducerEntry(producer_id))
            if _knows_more(entry, expected) or _knows_less(entry, expected, complete_from):
                yield f"{entry} instead of {expected}"


def _knows_more(entry: ProducerEntry, expected: Producer) -> bool:
    is_open = entry.transaction_start != _NO_TRANSACTION
    return (
        entry.epoch > expected.epoch
        or entry.last_data_offset > expected.last_offset
        or (is_open and not 0 <= expected.transaction_start <= entry.transaction_start)
    )


def _knows_less(entry: ProducerEntry, expected: Producer, complete_from: int) -> bool:
    if expected.last_offset < complete_from:
        return False

    batches = [(batch.last_offset, batch.last_sequence) for batch in entry.batches]
    known = [batch for batch in batches if batch[0] >= complete_from]
    written = [batch for batch in expected.batches if batch[0] >= complete_from]
    return (
        entry.epoch != expected.epoch
        or known != written
        or complete_from <= expected.transaction_start != entry.transaction_start
    )
