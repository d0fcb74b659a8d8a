"""Sliding-window aggregations (KIP-450).

As a window slides along the time axis, its contents change only when a record enters or leaves it. Each
record therefore needs at most two windows: its left window ends at the record, and its right window starts
one millisecond after it. A right window is created only once it contains a record.

With a difference of 10 ms, the records a, b, c and d of one key arrive in this order:

    record      creates its left window    creates a right window    is added to
    a at 100    90-100 {a}
    b at 104    94-104 {a b}               101-111 {b}, of a
    c at 112    102-112 {b c}              105-115 {c}, of b
    d at 103    93-103 {a d}               104-114 {b c}, of d       94-104, 101-111, 102-112

The store holds only aggregates, not records, so a new window starts from a neighbour's aggregate:

- A left window copies the last window that ends before the record, and adds the record: 102-112 is 101-111
  plus c. The left window starts empty if the previous record is too old to fall inside it.
- The previous record's right window starts with just the new record, as 105-115 does with c.
- An out-of-order record's right window copies the last window that contains the record's timestamp. The copy
  is made before the record is added, so 104-114 holds what 102-112 held before d.
"""

from typing import Any

from ottla.streams.processors.aggregating import Aggregation
from ottla.streams.processors.emitting import EmitterFactory
from ottla.streams.state.stores.key_value import Timestamped
from ottla.streams.state.stores.windows import WindowStore
from ottla.streams.state.window_definitions import SlidingWindows, milliseconds
from ottla.streams.state.window_keys import Windowed
from ottla.streams.topology.graph import ProcessorContext, ProcessorFactory, RecordHandler
from ottla.streams.topology.table_values import StoredValues


def aggregate_sliding(
    values: StoredValues, windows: SlidingWindows, start_emitter: EmitterFactory, aggregation: Aggregation
) -> ProcessorFactory:
    """Aggregate values by key and sliding window.

    One window ends at each record, and another starts right after each record except the last. Late records,
    and records with a null key or value, are skipped.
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
    """Creates and updates a record's windows, in the same order as Kafka Streams.

    Each window's value carries the timestamp of the latest record in that window.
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
        """Windows that ended before this time can no longer change."""

    def add(self, key: Any, value: Any, timestamp: int) -> None:
        difference_ms = self._difference_ms
        seen_starts = set()
        previous_ms = left = right = None
        has_left = False

        first_start_ms = max(timestamp - 2 * difference_ms, self._store.segments.first_active_ms)
        nearby = self._store.fetch(key, first_start_ms, timestamp + 1)
        for start_ms, aggregate in reversed(list(nearby)):
            seen_starts.add(start_ms)
            end_ms = start_ms + difference_ms
            if end_ms < timestamp:
                left = aggregate
                previous_ms = aggregate.timestamp
                break
            if start_ms > timestamp:
                continue
            self._update(key, value, timestamp, start_ms)
            if end_ms > timestamp:
                right = right or aggregate
            elif aggregate.timestamp < timestamp:
                has_left = True
                previous_ms = aggregate.timestamp
            else:
                return  # another record had this timestamp, so all the windows already exist

        if (
            previous_ms is not None
            and previous_ms + 1 not in seen_starts
            and previous_ms + 1 + difference_ms >= timestamp
        ):
            self._update(key, value, timestamp, previous_ms + 1)
        if not has_left:
            overlaps = previous_ms is not None and previous_ms >= timestamp - difference_ms
            self._update(key, value, timestamp, timestamp - difference_ms, left if overlaps else None)
        if timestamp + 1 not in seen_starts:
            self._create_right(key, timestamp, right)

    def add_early(self, key: Any, value: Any, timestamp: int) -> None:
        """Add a record whose left window would start before time 0. All such records share one window."""
        shared = previous_ms = right = None
        seen_starts = set()

        for start_ms, aggregate in list(
            self._store.fetch(key, self._store.segments.first_active_ms, timestamp + 1)
        ):
            seen_starts.add(start_ms)
            if start_ms == 0:
                shared = aggregate
                previous_ms = aggregate.timestamp if aggregate.timestamp < timestamp else None
            elif start_ms <= timestamp:
                right = aggregate
                self._update(key, value, timestamp, start_ms)

        if timestamp + 1 not in seen_starts:
            self._create_right(key, timestamp, right or shared)
        if previous_ms is not None and previous_ms + 1 not in seen_starts:
            self._update(key, value, timestamp, previous_ms + 1)
        self._update(key, value, timestamp, 0)

    def _create_right(self, key: Any, timestamp: int, right: Timestamped[Any] | None) -> None:
        """Create the window that starts just after a record, if there are later records."""
        if right is not None and right.timestamp > timestamp:
            self._put(self._window(key, timestamp + 1), right, None)

    def _update(
        self, key: Any, value: Any, timestamp: int, start_ms: int, first: Timestamped[Any] | None = None
    ) -> None:
        """Add a value to a window. `first` seeds a new window with the aggregate of earlier records."""
        window = self._window(key, start_ms)
        if window.end_ms >= self.closed_ms:
            old = self.aggregation.old_value(self._store.get_active(window)) if self._sends_old else None
            found = first or self._store.get_active(window)  # read again, as the aggregation may mutate it
            self._put(window, Timestamped(*self.aggregation.add(found, value, timestamp)), old)

    def _put(self, window: Windowed[Any], new: Timestamped[Any], old: Any) -> None:
        self._store.put(window.key, new.value, window.start_ms, new.timestamp)
        self._forward(window, (new.value, old), new.timestamp)

    def _window(self, key: Any, start_ms: int) -> Windowed[Any]:
        return Windowed(key, start_ms, start_ms + self._difference_ms)
