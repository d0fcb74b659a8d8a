"""Closes windows and emits their results, either on every update or once on close (KIP-825)."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any, Literal, NamedTuple, get_args

from ottla.client.core.settings import check_choice
from ottla.client.serdes.serde import Serde
from ottla.streams.processors.idling import IdleTimer
from ottla.streams.processors.tables import release_changes
from ottla.streams.state.stores.closing import ClosingSessionStore, ClosingWindowStore
from ottla.streams.state.window_definitions import TimeWindows, Windows, check_positive, milliseconds
from ottla.streams.topology.graph import ProcessorContext, RecordHandler
from ottla.streams.topology.stored_formats import closing_delay_name
from ottla.streams.topology.stored_types import ExpiredState

EmitOn = Literal["update", "close"]


class Emit(NamedTuple):
    """When a windowed aggregation emits its results."""

    on_close: bool = False
    idle_ms: int | None = None
    """After this long without records, time advances with the wall clock so that windows can close."""


def validate_emit(emit: EmitOn, idle: timedelta | None) -> Emit:
    """Validate and combine the `emit` and `idle` arguments to `windowed_by`. Raises ValueError."""
    check_choice("emit", emit, get_args(EmitOn))
    if idle is None:
        return Emit(emit == "close")
    if emit != "close":
        raise ValueError(
            "idle requires emit='close'. Otherwise, results do not wait for their window to close."
        )
    check_positive(idle, "idle")
    return Emit(on_close=True, idle_ms=milliseconds(idle))


EmitterFactory = Callable[[ProcessorContext], "Emitter"]


class Emitter:
    """Emits every update to a window."""

    def __init__(self, context: ProcessorContext, name: str, windows: Windows) -> None:
        """`name` identifies the `SavedTime` that records how far windows have closed.

        Java's Kafka Streams uses the store's name for this.
        """
        self._closed = context.saved_time(name)
        self._delay_ms = windows.closing_delay_ms
        self.forward_change: RecordHandler = context.forward

    def advance(self, timestamp: int) -> int:
        """Advance time before aggregating a record, and return the time up to which windows are closed."""
        closed = self._closed
        if timestamp - self._delay_ms > closed.ms:
            closed.ms = timestamp - self._delay_ms
        return closed.ms


class FinalEmitter(Emitter):
    """Emits only each window's final result."""

    def __init__(
        self, context: ProcessorContext, name: str, windows: Windows, key: Serde[Any], idle_ms: int | None
    ) -> None:
        """`name` is the name of the store.

        `key` is the serde that encodes the store's windowed keys for topics.
        """
        super().__init__(context, name, windows)
        self._store: ClosingWindowStore[Any, Any] | ClosingSessionStore[Any, Any] = context.store(name)
        self.forward_change = self._on_change
        self._release = release_changes(context, key, self._store.formats[1])

        self._extra_ms = 1 if isinstance(windows, TimeWindows) else 0
        """`TimeWindows` exclude their end time, so they close one millisecond earlier than other windows."""
        self._latest = context.saved_time(f"{name}/latest")
        """The latest timestamp of any update. Idle time is counted from here."""
        self._idle = IdleTimer(
            context, idle_ms, self._latest, self._on_idle, lambda: self._store.index.first_end_ms
        )

        has_open_windows = self._latest.ms >= max(0, self._closed.ms)
        if has_open_windows and self._store.segments.may_lack_entries(self._latest.ms):
            raise ExpiredState(name)  # their results are due even if no further record needs them

        context.saved_time(closing_delay_name(name)).ms = self._delay_ms
        # After a restore, the index also contains windows whose results have already been emitted.
        self._store.index.remove_before(self._closed.ms + self._extra_ms)

    def advance(self, timestamp: int) -> int:
        closed_ms = super().advance(timestamp)
        self._forward_closed(closed_ms)
        return closed_ms

    def _on_change(self, _window: Any, _change: Any, timestamp: int) -> None:
        """Restart the idle timer.

        Late records don't update any window, so they can't keep a window open.
        """
        self._idle.reset()
        self._latest.ms = max(self._latest.ms, timestamp)

    def _on_idle(self, now_ms: int) -> None:
        closed_ms = now_ms - self._delay_ms
        if self._store.index.first_end_ms < closed_ms + self._extra_ms:
            self._closed.ms = max(self._closed.ms, closed_ms)
            self._forward_closed(closed_ms)

    def _forward_closed(self, closed_ms: int) -> None:
        index = self._store.index
        first_open_end_ms = closed_ms + self._extra_ms
        if index.first_end_ms < first_open_end_ms:
            for window, value, timestamp in self._store.ending_before(first_open_end_ms):
                self._release(window, value, None, timestamp)
            index.remove_before(first_open_end_ms)
