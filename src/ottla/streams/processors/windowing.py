"""Aggregations of windows."""

from typing import Any

from ottla.streams.processors.aggregating import Aggregation
from ottla.streams.processors.emitting import EmitterFactory
from ottla.streams.state.sessions import SessionStore
from ottla.streams.state.window_keys import Windowed
from ottla.streams.state.windows import WindowStore
from ottla.streams.table_values import StoredValues
from ottla.streams.topology import ProcessorContext, ProcessorFactory, RecordHandler
from ottla.streams.windows import SessionWindows, TimeWindows, milliseconds


def aggregate_windows(
    values: StoredValues, windows: TimeWindows, start_emitter: EmitterFactory, aggregation: Aggregation
) -> ProcessorFactory:
    """Combine the values of each key and window.

    Records without a key, and windows whose grace period is over, are skipped.
    """
    size_ms = milliseconds(windows.size)

    def start(context: ProcessorContext) -> RecordHandler:
        emitter = start_emitter(context)
        forward, sends_old, add = emitter.forward_change, values.sends_old, aggregation.add
        store: WindowStore[Any, Any] = context.store(values.store)

        def process(key: Any, value: Any, timestamp: int) -> None:
            if key is None:
                context.drop()
                return
            closed_ms = emitter.advance(timestamp)
            for start_ms in windows.starts(timestamp):
                if start_ms + size_ms > closed_ms:
                    # Takes half the time of `Windowed(…)`.
                    window = tuple.__new__(Windowed, (key, start_ms, start_ms + size_ms))
                    old = aggregation.old_value(store.get(window)) if sends_old else None
                    new, at = store.update(key, start_ms, add, value, timestamp)
                    forward(window, (new, old), at)
                else:
                    context.drop()

        return process

    return start


def aggregate_sessions(
    values: StoredValues, windows: SessionWindows, start_emitter: EmitterFactory, aggregation: Aggregation
) -> ProcessorFactory:
    """Combine the values of each key and session.

    A record extends each session within the gap. If there are several, they become one.
    """
    gap_ms, merge = milliseconds(windows.gap), aggregation.merge
    assert merge is not None, "aggregations of sessions can merge them"

    def start(context: ProcessorContext) -> RecordHandler:
        emitter = start_emitter(context)
        forward = emitter.forward_change
        store: SessionStore[Any, Any] = context.store(values.store)

        def process(key: Any, value: Any, timestamp: int) -> None:
            if key is None:
                context.drop()
                return
            closed_ms = emitter.advance(timestamp)
            total, start_ms, end_ms = aggregation.initial(), timestamp, timestamp
            near = list(store.find(key, max(timestamp - gap_ms, closed_ms), timestamp + gap_ms))
            for session, found in near:
                total = merge(total, found)
                start_ms, end_ms = min(start_ms, session.start_ms), max(end_ms, session.end_ms)
            if end_ms < closed_ms:
                context.drop()
                return
            if start_ms < end_ms:
                for session, found in near:
                    store.put(session, None, timestamp)
                    forward(session, (None, found), session.end_ms)
            merged, new = Windowed(key, start_ms, end_ms), aggregation.combine(total, value)
            store.put(merged, new, timestamp)
            forward(merged, (new, None), end_ms)

        return process

    return start
