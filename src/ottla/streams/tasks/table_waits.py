"""Decides which records of a join's stream must still wait for rows of its table.

A record can arrive before a row that was written just before it, because the two come in different fetches.
So the end of the table is looked up. When the table is fetched up to that end, the lookup *covers* the
records that were known to exist before it began, so a backlog needs only one. Later records wait for the next
lookup, but don't hold up the covered ones. Otherwise, a table that keeps growing would starve its stream.
"""

from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.streams.tasks.lanes import Lanes

_WAIT_MAX_S: Final = 1
"""Enough for the markers of a committed transaction. One that stays open must not stop the join."""


class _Target(NamedTuple):
    end: int
    deadline_s: float


class TableWait:
    """The lookups of one table partition. Times are monotonic seconds."""

    def __init__(self, table: Lanes, streams: Mapping[TopicPartition, Lanes]) -> None:
        """`streams` has the inputs that are joined with the table."""
        self._table = table
        self._streams = streams
        self._covered = {topic: 0 for topic, _ in streams}
        """By topic, the offset before which the records are covered."""
        self._covering: dict[str, int] = {}
        """The same for the current lookup. Empty between lookups."""
        self._target: _Target | None = None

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
        """Return whether a record must wait while no row of the table is queued."""
        return record.topic in self._covered and record.offset >= self._covered[record.topic]

    def begin_lookup(self, known_end: Callable[[TopicPartition], int]) -> None:
        """Note the records to cover. `known_end` returns the end of a partition at its last fetch."""
        assert not self._covering, "one lookup at a time"
        self._covering = {
            stream.topic: max(lanes.read_to, known_end(stream)) for stream, lanes in self._streams.items()
        }

    def set_end(self, end: int, now_s: float) -> None:
        """Note the result of the lookup: the high watermark of the table."""
        self._target = _Target(end, now_s + _WAIT_MAX_S)
        self.advance(now_s)

    def advance(self, now_s: float) -> None:
        """Cover the records of the current lookup, if their wait is over."""
        if self._target and (self._table.read_to >= self._target.end or now_s >= self._target.deadline_s):
            self._covered = self._covering
            self._covering = {}
            self._target = None
