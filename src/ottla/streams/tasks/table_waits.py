"""Decides which stream records in a join must still wait for table rows.

The stream and the table are fetched separately, so a record can arrive before a row that was written just
ahead of it. To avoid missing that row, we look up the table's end offset and read up to that offset. The
lookup then *covers* the stream records that were known to exist before the lookup began, so a backlog needs
only one lookup.

Invariants:

- A lookup's records and target offset never change. Later records wait for the next lookup, without blocking
  the covered ones.
- The target is the high watermark. The last stable offset could exclude a row from the record's own
  transaction, if the table's commit marker is written later than the stream's.
- Waiting for the target has no deadline. An open transaction hides all later rows, so the join waits until
  it ends, and the consumer's health names it.

For example, the stream ends at offset 50, and the lookup finds that the table ends at 200. Once the table is
fetched up to 200, the records below 50 are released, even if the table has grown to 300 by then.

Waiting until the table is fully caught up would move the target with every poll. A table that keeps growing
could then starve its stream indefinitely.

Likewise, a row can arrive before a record that was written just ahead of it, and that record must not see the
row. A second `TableWait` prevents this, with the roles of stream and table swapped.
"""

from collections.abc import Callable, Mapping

from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.streams.tasks.lanes import Lanes


class TableWait:
    """Tracks the end-offset lookups for one table partition."""

    def __init__(self, table: Lanes, streams: Mapping[TopicPartition, Lanes]) -> None:
        """`streams` holds the inputs that are joined with the table."""
        self._table = table
        self._streams = streams
        self._covered = {topic: 0 for topic, _ in streams}
        """For each topic, the offset below which records are covered."""
        self._covering: dict[str, int] = {}
        """The offsets that the current lookup will cover, by topic. Empty between lookups."""
        self._target: int | None = None
        """The table's end offset, once the current lookup has returned."""

    @property
    def has_uncovered(self) -> bool:
        return any(
            lanes.count and lanes.read_to > self._covered[topic]
            for (topic, _), lanes in self._streams.items()
        )

    @property
    def needs_lookup(self) -> bool:
        return not self._covering and self.has_uncovered

    def holds(self, record: RawRecord) -> bool:
        """Return whether a record must wait when no table rows are queued."""
        return record.topic in self._covered and record.offset >= self._covered[record.topic]

    def start_lookup(self, known_end: Callable[[TopicPartition], int]) -> None:
        """Note which records to cover. `known_end` returns a partition's end as of its last fetch."""
        assert not self._covering, "one lookup at a time"
        self._covering = {
            stream.topic: max(lanes.read_to, known_end(stream)) for stream, lanes in self._streams.items()
        }

    def set_end(self, end: int) -> None:
        """Record the lookup's result, which is the table's high watermark."""
        self._target = end
        self.advance()

    def advance(self) -> None:
        """Mark the current lookup's records as covered, if their wait is over."""
        if self._target is not None and self._table.read_to >= self._target:
            self._covered = self._covering
            self._covering = {}
            self._target = None
