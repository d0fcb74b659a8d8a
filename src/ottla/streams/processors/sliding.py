"""Aggregations of sliding windows (KIP-450).

A window that slides over the time axis only changes its content when a record enters or leaves it. So each
record needs at most two windows: its left window ends at the record, and its right window starts one
millisecond after the record. A right window is only created when it has a record.

With a difference of 10 ms, the records a, b, c and d of one key arrive in this order:

    record      creates its left window    creates a right window    is added to
    a at 100    90-100 {a}
    b at 104    94-104 {a b}               101-111 {b}, of a
    c at 112    102-112 {b c}              105-115 {c}, of b
    d at 103    93-103 {a d}               104-114 {b c}, of d       94-104, 101-111, 102-112

The store has only aggregates, not records. A new window therefore copies the aggregate of a neighbour:

- A left window copies the last window that ends before the record, and adds the record: 102-112 is 101-111
  plus c. It begins empty if the previous record is too old for it.
- The right window of the previous record begins with the new record alone, as 105-115 does with c.
- The right window of a record that is out of order copies the last window that contains the record's time,
  before the record is added: 104-114 is what 102-112 was.
"""

from typing import Any

from ottla.streams.processors.aggregating import Aggregation
from ottla.streams.processors.emitting import EmitterFactory
from ottla.streams.state.key_value import Timestamped
from ottla.streams.state.window_definitions import SlidingWindows, milliseconds
from ottla.streams.state.window_keys import Windowed
from ottla.streams.state.windows import WindowStore
from ottla.streams.topology.graph import ProcessorContext, ProcessorFactory, RecordHandler
from ottla.streams.topology.table_values import StoredValues


def aggregate_sliding(
    values: StoredValues, windows: SlidingWindows, start_emitter: EmitterFactory, aggregation: Aggregation
) -> ProcessorFactory:
    """Combine the values of each key and sliding window.

    A window ends at each record, and another one starts right after each record that is not the last one.
    Records without a key or value, and late ones, are skipped.
    """
    difference_ms = milliseconds(windows.difference)
    takes_key = aggregation.takes_key

    def start(context: ProcessorContext) -> RecordHandler:
        emitter = start_emitter(context)
        sliding = _SlidingAggregate(context, emitter.forward_change, values, difference_ms, aggregation)

        def process(key: Any, value: Any, timestamp: int) -> None:
            if key is None or value is None:
                context.drop()
                return
            sliding.closed_ms = emitter.advance(timestamp)
            if timestamp + difference_ms < sliding.closed_ms:
                context.drop()
                context.pass_late(key, value, timestamp)
                return
            if takes_key:
                sliding.aggregation = aggregation.for_key(key)
            if timestamp < difference_ms:
                sliding.add_early(key, value, timestamp)
            else:
                sliding.add(key, value, timestamp)

        return process

    return start


class _SlidingAggregate:
    """Updates and creates the windows of a record, in the same order as Kafka Streams.

    The value of a window has the timestamp of the latest record in it.
    """

    def __init__(
        self,
        context: ProcessorContext,
        forward: RecordHandler,
        values: StoredValues,
        difference_ms: int,
        aggregation: Aggregation,
    ) -> None:
        self._forward = forward
        self._sends_old = values.sends_old
        self._difference_ms = difference_ms
        self.aggregation = aggregation
        self._store: WindowStore[Any, Any] = context.store(values.store)
        self.closed_ms = 0
        """Windows that ended before this time do not change any more."""

    def add(self, key: Any, value: Any, timestamp: int) -> None:
        difference_ms = self._difference_ms
        seen = set()
        before = left = right = None
        has_left = False
        first_start_ms = max(timestamp - 2 * difference_ms, self._store.segments.first_active_ms)
        near = self._store.fetch(key, first_start_ms, timestamp + 1)
        for start_ms, found in reversed(list(near)):
            seen.add(start_ms)
            end_ms = start_ms + difference_ms
            if end_ms < timestamp:
                left = found
                before = found.timestamp
                break
            if start_ms > timestamp:
                continue
            self._update(key, value, timestamp, start_ms)
            if end_ms > timestamp:
                right = right or found
            elif found.timestamp < timestamp:
                has_left = True
                before = found.timestamp
            else:
                return  # another record had this timestamp, so that all windows exist
        if before is not None and before + 1 not in seen and before + 1 + difference_ms >= timestamp:
            self._update(key, value, timestamp, before + 1)
        if not has_left:
            overlaps = before is not None and before >= timestamp - difference_ms
            self._update(key, value, timestamp, timestamp - difference_ms, left if overlaps else None)
        if timestamp + 1 not in seen:
            self._create_right(key, timestamp, right)

    def add_early(self, key: Any, value: Any, timestamp: int) -> None:
        """Add a record whose left window would begin before the time 0. All such records share one window."""
        shared = before = right = None
        seen = set()
        for start_ms, found in list(
            self._store.fetch(key, self._store.segments.first_active_ms, timestamp + 1)
        ):
            seen.add(start_ms)
            if start_ms == 0:
                shared = found
                before = found.timestamp if found.timestamp < timestamp else None
            elif start_ms <= timestamp:
                right = found
                self._update(key, value, timestamp, start_ms)
        if timestamp + 1 not in seen:
            self._create_right(key, timestamp, right or shared)
        if before is not None and before + 1 not in seen:
            self._update(key, value, timestamp, before + 1)
        self._update(key, value, timestamp, 0)

    def _create_right(self, key: Any, timestamp: int, right: Timestamped[Any] | None) -> None:
        """Create the window that begins after a record, if there are later records."""
        if right is not None and right.timestamp > timestamp:
            self._put(self._window(key, timestamp + 1), right, None)

    def _update(
        self, key: Any, value: Any, timestamp: int, start_ms: int, first: Timestamped[Any] | None = None
    ) -> None:
        """Add a value to a window. `first` is the initial aggregate of a new window with earlier records."""
        window = self._window(key, start_ms)
        if window.end_ms >= self.closed_ms:
            old = self.aggregation.old_value(self._store.get_active(window)) if self._sends_old else None
            found = first or self._store.get_active(window)  # read again: the aggregation may change it
            self._put(window, Timestamped(*self.aggregation.add(found, value, timestamp)), old)

    def _put(self, window: Windowed[Any], new: Timestamped[Any], old: Any) -> None:
        self._store.put(window.key, new.value, window.start_ms, new.timestamp)
        self._forward(window, (new.value, old), new.timestamp)

    def _window(self, key: Any, start_ms: int) -> Windowed[Any]:
        return Windowed(key, start_ms, start_ms + self._difference_ms)
