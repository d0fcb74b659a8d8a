"""Aggregations of windows."""

from typing import Any

from ottla.streams.processors.aggregating import Aggregation
from ottla.streams.state.sessions import SessionStore
from ottla.streams.state.window_keys import Windowed
from ottla.streams.state.windows import WindowStore
from ottla.streams.table_values import StoredValues
from ottla.streams.topology import Process, ProcessorContext, Start
from ottla.streams.windows import SessionWindows, TimeWindows, milliseconds


def aggregate_windows(values: StoredValues, windows: TimeWindows, aggregation: Aggregation) -> Start:
    """Combine the values of each key and window.

    Records without a key, and windows whose grace period is over, are skipped.
    """
    size_ms, grace_ms = milliseconds(windows.size), milliseconds(windows.grace)

    def start(context: ProcessorContext) -> Process:
        forward, sends_old = context.forward, values.sends_old
        store: WindowStore[Any, Any] = context.store(values.store)
        latest = context.saved_time(f"{values.store}/{aggregation.stream}")

        def process(key: Any, value: Any, timestamp: int) -> None:
            if key is None:
                context.drop()
                return
            latest.ms = max(latest.ms, timestamp)
            for start_ms in windows.starts(timestamp):
                if start_ms + size_ms > latest.ms - grace_ms:
                    window = Windowed(key, start_ms, start_ms + size_ms)
                    old = aggregation.old_value(store.get(window)) if sends_old else None
                    new, at = aggregation.add(store.get(window), value, timestamp)
                    store.put(key, new, start_ms, at)
                    forward(window, (new, old), at)
                else:
                    context.drop()

        return process

    return start


def aggregate_sessions(values: StoredValues, windows: SessionWindows, aggregation: Aggregation) -> Start:
    """Combine the values of each key and session.

    A record extends each session within the gap. If there are several, they become one.
    """
    gap_ms, grace_ms = milliseconds(windows.gap), milliseconds(windows.grace)
    merge = aggregation.merge
    assert merge is not None, "aggregations of sessions can merge them"

    def start(context: ProcessorContext) -> Process:
        forward = context.forward
        store: SessionStore[Any, Any] = context.store(values.store)
        latest = context.saved_time(f"{values.store}/{aggregation.stream}")

        def process(key: Any, value: Any, timestamp: int) -> None:
            if key is None:
                context.drop()
                return
            latest.ms = max(latest.ms, timestamp)
            total, start_ms, end_ms = aggregation.initial(), timestamp, timestamp
            near = list(store.find(key, timestamp - gap_ms, timestamp + gap_ms))
            for session, found in near:
                total = merge(total, found)
                start_ms, end_ms = min(start_ms, session.start_ms), max(end_ms, session.end_ms)
            if end_ms < latest.ms - grace_ms - gap_ms:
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
