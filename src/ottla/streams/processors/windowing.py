"""Time-window and session-window aggregations."""

from typing import Any

from ottla.streams.processors.aggregating import Aggregation
from ottla.streams.processors.emitting import EmitterFactory
from ottla.streams.state.stores.sessions import SessionStore
from ottla.streams.state.stores.windows import WindowStore
from ottla.streams.state.window_definitions import SessionWindows, TimeWindows, milliseconds
from ottla.streams.state.window_keys import Windowed
from ottla.streams.topology.graph import ProcessorContext, ProcessorFactory, RecordHandler
from ottla.streams.topology.table_values import StoredValues


def aggregate_windows(
    values: StoredValues, windows: TimeWindows, start_emitter: EmitterFactory, aggregation: Aggregation
) -> ProcessorFactory:
    """Aggregate values by key and window.

    Records without a key are skipped, as are windows whose grace period has ended. A record is late if all of
    its windows are skipped.
    """
    size_ms = milliseconds(windows.size)
    advance_ms = milliseconds(windows.advance or windows.size)
    takes_key = aggregation.takes_key

    def start(context: ProcessorContext) -> RecordHandler:
        emitter = start_emitter(context)
        forward = emitter.forward_change
        sends_old = values.sends_old
        add_value = aggregation.add
        store: WindowStore[Any, Any] = context.store(values.store)

        def process(key: Any, value: Any, timestamp: int) -> None:
            if key is None:
                context.drop()
                return

            closed_ms = emitter.advance(timestamp)
            add = aggregation.for_key(key).add if takes_key else add_value
            for start_ms in windows.starts(timestamp):
                if start_ms + size_ms > closed_ms:
                    # This is twice as fast as calling `Windowed(…)`.
                    window = tuple.__new__(Windowed, (key, start_ms, start_ms + size_ms))
                    old = aggregation.old_value(store.get_active(window)) if sends_old else None
                    new, latest_ms = store.update(key, start_ms, add, value, timestamp)
                    forward(window, (new, old), latest_ms)
                else:
                    context.drop()
                    if start_ms + advance_ms > timestamp:  # this is the record's last window
                        context.pass_late(key, value, timestamp)

        return process

    return start


def aggregate_sessions(
    values: StoredValues, windows: SessionWindows, start_emitter: EmitterFactory, aggregation: Aggregation
) -> ProcessorFactory:
    """Aggregate values by key and session.

    A record extends any session that lies within the gap. If there are several such sessions, they are
    merged.
    """
    gap_ms = milliseconds(windows.gap)
    takes_key = aggregation.takes_key

    def start(context: ProcessorContext) -> RecordHandler:
        emitter = start_emitter(context)
        forward = emitter.forward_change
        store: SessionStore[Any, Any] = context.store(values.store)

        def process(key: Any, value: Any, timestamp: int) -> None:
            if key is None:
                context.drop()
                return

            closed_ms = emitter.advance(timestamp)
            keyed = aggregation.for_key(key) if takes_key else aggregation
            total = keyed.initial()
            start_ms = timestamp
            end_ms = timestamp
            first_end_ms = max(timestamp - gap_ms, closed_ms, store.segments.first_active_ms)
            nearby = list(store.find(key, first_end_ms, timestamp + gap_ms))
            for session, session_total in nearby:
                assert keyed.merge is not None, "aggregations of sessions can merge them"
                total = keyed.merge(total, session_total)
                start_ms = min(start_ms, session.start_ms)
                end_ms = max(end_ms, session.end_ms)

            if end_ms < closed_ms:
                context.drop()
                context.pass_late(key, value, timestamp)
                return

            if start_ms < end_ms:
                for session, _ in nearby:
                    old = store.get(session)  # read again, as `merge` may mutate its arguments
                    store.put(session, None, timestamp)
                    forward(session, (None, None if old is None else old.value), session.end_ms)

            merged = Windowed(key, start_ms, end_ms)
            old = store.get(merged) if nearby and start_ms == end_ms else None  # it was not deleted above
            new = keyed.combine(total, value)
            store.put(merged, new, timestamp)
            forward(merged, (new, None if old is None else old.value), end_ms)

        return process

    return start
